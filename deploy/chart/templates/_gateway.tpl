{{/* The gateway's pods have their own name label, so that nothing that selects the nodes selects them. */}}
{{- define "sluice.gateway.selector" -}}
app.kubernetes.io/name: sluice-gateway
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "sluice.gateway.meta" -}}
namespace: {{ .Release.Namespace }}
labels:
  {{- $own := dict "app.kubernetes.io/name" "sluice-gateway" "app.kubernetes.io/component" "gateway" }}
  {{- merge $own (include "sluice.labels" . | fromYaml) | toYaml | nindent 2 }}
{{- end -}}

{{/*
The gateway's values, as YAML, with the defaults that depend on other values. The TLS and token
settings under `nodes` are resolved against the nodes' own.
*/}}
{{- define "sluice.gateway" -}}
{{- /* Helm removes a value that is null, such as a `config:` whose lines are all commented out. */ -}}
{{- $gateway := merge (deepCopy .Values.gateway) (dict "config" dict "upstreamKey" dict) -}}
{{- /*
A cloud's load balancer learns from its health checks which machines have a gateway. With their default
settings, that takes up to 60 s for a pod that stops, and about 20 s for a new one.
*/ -}}
{{- $balanced := eq $gateway.service.type "LoadBalancer" -}}
{{- range $name, $default := dict "drainDelaySeconds" (max .Values.drainDelaySeconds (ternary 65 0 $balanced)) "minReadySeconds" (ternary 30 0 $balanced) -}}
{{- if kindIs "invalid" (get $gateway $name) | or (not (hasKey $gateway $name)) -}}
{{- $_ := set $gateway $name $default -}}
{{- end -}}
{{- end -}}
{{- $_ := set $gateway.service "port" ($gateway.service.port | default (empty $gateway.tlsSecret | ternary 80 443)) -}}
{{- $tls := (include "sluice.tls" . | fromYaml).gateways -}}
{{- /* In the mode accept, some nodes may not have their certificate yet. */ -}}
{{- if and (not $gateway.nodes.caSecret) (ne $tls.mode "accept") -}}
{{- $_ := set $gateway.nodes "caSecret" $tls.secret -}}
{{- end -}}
{{- if not $gateway.nodes.token.name -}}
{{- $_ := set $gateway.nodes "token" .Values.secrets.grpcTokens -}}
{{- end -}}
{{- toYaml $gateway -}}
{{- end -}}

{{/* The gateway's --config file. */}}
{{- define "sluice.gateway.config" -}}
{{- $gateway := include "sluice.gateway" . | fromYaml -}}
{{- $config := $gateway.config -}}
{{- include "sluice.removeAnchorFields" $config -}}
{{- $_ := set $config "limiter" (printf "dns:///%s-nodes.%s.svc:7070" (include "sluice.fullname" .) .Release.Namespace) -}}
{{- $_ := set $config "policy" "/etc/sluice/policy/policy.yaml" -}}
{{- if $gateway.upstreamKey.name -}}
{{- $_ := set $config "upstream_key_file" (printf "/etc/sluice/upstream-key/%s" $gateway.upstreamKey.key) -}}
{{- end -}}
{{- /* Helm reads an unquoted on or off as a boolean. */ -}}
{{- if kindIs "bool" $config.limiting -}}
{{- $_ := set $config "limiting" ($config.limiting | ternary "on" "off") -}}
{{- end -}}
{{- toYaml $config -}}
{{- end -}}

{{/*
The Secrets that the gateway mounts, as YAML, by the name of their folder. Only the listed keys are
mounted, so the gateway never sees the nodes' private key.
*/}}
{{- define "sluice.gateway.secrets" -}}
{{- $gateway := include "sluice.gateway" . | fromYaml -}}
{{- $all := dict
  "tls" (dict "name" $gateway.tlsSecret "keys" (list "tls.crt" "tls.key"))
  "nodes-ca" (dict "name" $gateway.nodes.caSecret "keys" (list "ca.crt"))
  "nodes-client" (dict "name" $gateway.nodes.clientSecret "keys" (list "tls.crt" "tls.key"))
  "nodes-token" (dict "name" $gateway.nodes.token.name "keys" (list $gateway.nodes.token.key))
  "upstream-ca" (dict "name" $gateway.upstreamCA "keys" (list "ca.crt"))
  "upstream-key" (dict "name" $gateway.upstreamKey.name "keys" (list $gateway.upstreamKey.key))
-}}
{{- range $folder, $secret := $all }}
{{- if $secret.name }}
{{ $folder }}: {{ toJson $secret }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The command line of a gateway. */}}
{{- define "sluice.gateway.args" -}}
{{- $gateway := include "sluice.gateway" . | fromYaml -}}
- gateway
- {{ printf "--upstream=%s" $gateway.upstream | quote }}
- --config=/etc/sluice/gateway/gateway.yaml
- --listen=:8080
- --admin=:8090
- --drain-timeout={{ int $gateway.drainTimeoutSeconds }}s
- --log-level={{ .Values.config.logLevel }}
- --log-format={{ .Values.config.logFormat }}
{{- if $gateway.tlsSecret }}
- --listen-tls-cert=/etc/sluice/tls/tls.crt
- --listen-tls-key=/etc/sluice/tls/tls.key
{{- end }}
{{- if $gateway.nodes.caSecret }}
- --tls-ca=/etc/sluice/nodes-ca/ca.crt
- --tls-name={{ $gateway.nodes.serverName | default (include "sluice.nodeName" .) }}
{{- end }}
{{- if $gateway.nodes.clientSecret }}
- --tls-cert=/etc/sluice/nodes-client/tls.crt
- --tls-key=/etc/sluice/nodes-client/tls.key
{{- end }}
{{- if $gateway.nodes.token.name }}
- --token-file=/etc/sluice/nodes-token/{{ $gateway.nodes.token.key }}
{{- end }}
{{- range $gateway.extraArgs }}
- {{ . | quote }}
{{- end }}
{{- end -}}

{{/* Fails for values with which the gateway couldn't start, or couldn't call the nodes. */}}
{{- define "sluice.gateway.check" -}}
{{- $gateway := include "sluice.gateway" . | fromYaml -}}
{{- $tls := (include "sluice.tls" . | fromYaml).gateways -}}
{{- if not $gateway.upstream -}}
{{- fail "gateway.upstream: is required when gateway.enabled is true. Set it to the URL of your API, such as http://api.shop.svc:8080" -}}
{{- end -}}
{{- range $field, $fix := dict "limiter" "The gateway calls the nodes of this release" "policy" "The gateway uses the same policy as the nodes" "upstream_key_file" "Name a Secret in gateway.upstreamKey instead" -}}
{{- if hasKey $gateway.config $field -}}
{{- fail (printf "gateway.config.%s: is set by the chart, so remove it. %s" $field $fix) -}}
{{- end -}}
{{- end -}}
{{- $policy := include "sluice.document" . | fromYaml -}}
{{- if and $gateway.upstreamKey.name (not (or .Values.policy.existingConfigMap $policy.keys $policy.key_lookup $gateway.config.key_from)) -}}
{{- fail "gateway.upstreamKey: only customers get this key, and the policy has none. List their keys in policy.document.keys, or look them up with policy.document.key_lookup" -}}
{{- end -}}
{{- if and $gateway.nodes.caSecret (not $tls.secret) -}}
{{- fail "gateway.nodes.caSecret: requires tls.gateways.secret, because the nodes accept only plain text without it" -}}
{{- end -}}
{{- if and $gateway.nodes.clientSecret (not $gateway.nodes.caSecret) -}}
{{- fail "gateway.nodes.clientSecret: requires TLS to the nodes. Set tls.gateways.secret, and in the mode accept also gateway.nodes.caSecret" -}}
{{- end -}}
{{- if and $tls.clientCA (not $gateway.nodes.clientSecret) (not .Values.secrets.grpcTokens.name) -}}
{{- fail "gateway.nodes.clientSecret: is required, because tls.gateways.clientCA makes the nodes ask for a client certificate. Name a Secret with the gateway's certificate, or set secrets.grpcTokens" -}}
{{- end -}}
{{- with and (not .Values.policy.existingConfigMap) ($gateway.config.anonymous).tier -}}
{{- if not (or (hasPrefix "=" .) (hasKey ($policy.tiers | default dict) .)) -}}
{{- fail "gateway.config.anonymous.tier: must be the name of a tier in policy.document.tiers" -}}
{{- end -}}
{{- end -}}
{{- end -}}
