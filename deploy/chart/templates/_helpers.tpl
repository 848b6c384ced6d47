{{- define "sluice.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if contains .Chart.Name .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name .Chart.Name | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* What a Service or a policy knows the pods by: never changes. */}}
{{- define "sluice.selector" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "sluice.labels" -}}
{{ include "sluice.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/component: rate-limiter
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end -}}

{{- define "sluice.meta" -}}
namespace: {{ .Release.Namespace }}
labels:
  {{- include "sluice.labels" . | nindent 2 }}
{{- end -}}

{{- define "sluice.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end -}}

{{/*
The number of pods to give a StatefulSet or Deployment, or nothing to leave the field out. It takes a
list of the kind, the name, the namespace and the number in the values.

A running workload keeps its number if the values have none. It also keeps a number that an autoscaler
or kubectl scale has set, until the number in the values changes. Otherwise Helm 3 would remove
several nodes at once, and Helm 4 would fail with a conflict. The annotation sluice/replicas has the
value of the last upgrade.
*/}}
{{- define "sluice.replicas" -}}
{{- $wanted := index . 3 -}}
{{- $live := lookup "apps/v1" (index . 0) (index . 2) (index . 1) -}}
{{- $scaled := false -}}
{{- range ($live.metadata).managedFields -}}
{{- $scaled = or $scaled (eq (.subresource | default "") "scale") -}}
{{- end -}}
{{- $annotations := ($live.metadata).annotations | default dict -}}
{{- $unchanged := or (not (hasKey $annotations "sluice/replicas")) (eq (get $annotations "sluice/replicas") (toString $wanted)) -}}
{{- if and $live (or (not $wanted) (and $scaled $unchanged)) -}}
{{- $live.spec.replicas -}}
{{- else if $wanted -}}
{{- $wanted -}}
{{- end -}}
{{- end -}}

{{- define "sluice.nodeReplicas" -}}
{{- include "sluice.replicas" (list "StatefulSet" (include "sluice.fullname" .) .Release.Namespace .Values.replicas) -}}
{{- end -}}

{{/* The name that all nodes' certificates have, and by which they know each other. */}}
{{- define "sluice.nodeName" -}}
{{ include "sluice.fullname" . }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* What each port's TLS comes to, as YAML: secret, clientCA, allow, mode. */}}
{{- define "sluice.tls" -}}
{{- $made := "" -}}
{{- if .Values.tls.certManager.enabled -}}{{- $made = printf "%s-tls" (include "sluice.fullname" .) -}}{{- end -}}
{{- range $port, $tls := pick .Values.tls "gateways" "peer" "admin" }}
{{- $secret := $tls.secret | default $made }}
{{- $ca := $tls.clientCA }}
{{- $allow := $tls.allow }}
{{- if eq $port "peer" }}
{{- $ca = $ca | default $secret }}
{{- if and (eq $secret $made) $made (not $allow) }}{{- $allow = list (include "sluice.nodeName" $) }}{{- end }}
{{- end }}
{{ $port }}:
  secret: {{ $secret | quote }}
  clientCA: {{ $ca | quote }}
  allow: {{ $allow | toJson }}
  mode: {{ $tls.mode | default "" | quote }}
{{- end }}
{{- end -}}

{{/* Bytes of a memory quantity in Mi or Gi, which is all that the schema lets through. */}}
{{- define "sluice.bytes" -}}
{{- if hasSuffix "Gi" . -}}{{ mul (trimSuffix "Gi" . | int64) 1073741824 }}{{- else -}}{{ mul (trimSuffix "Mi" . | int64) 1048576 }}{{- end -}}
{{- end -}}

{{/* Thousandths of a processor. */}}
{{- define "sluice.millis" -}}
{{- $q := toString . -}}
{{- if hasSuffix "m" $q -}}{{ trimSuffix "m" $q }}{{- else -}}{{ mul (int64 $q) 1000 }}{{- end -}}
{{- end -}}

{{/* Bytes of a volume's size, 0 if it is written in a way that the schema does not know. */}}
{{- define "sluice.volumeBytes" -}}
{{- $number := regexFind "^[0-9]+" . -}}
{{- $unit := dict "M" 1000000 "G" 1000000000 "T" 1000000000000 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- mul (int64 $number) (get $unit (trimPrefix $number .) | default 0 | int64) -}}
{{- end -}}

{{/* What no schema can say: values that do not go together. */}}
{{- define "sluice.check" -}}
{{- $tls := include "sluice.tls" . | fromYaml -}}
{{- $requested := include "sluice.bytes" .Values.resources.requests.memory | int64 -}}
{{- if lt (include "sluice.bytes" .Values.resources.limits.memory | int64) $requested -}}
{{- fail "resources.limits.memory: must be at least resources.requests.memory" -}}
{{- end -}}
{{- if lt (include "sluice.millis" .Values.resources.limits.cpu | int64) (include "sluice.millis" .Values.resources.requests.cpu | int64) -}}
{{- fail "resources.limits.cpu: must be at least resources.requests.cpu" -}}
{{- end -}}
{{- if gt (mul (int64 .Values.config.maxKeys) 100) $requested -}}
{{- fail (printf "config.maxKeys: %d keys at 100 bytes each don't fit in resources.requests.memory. Lower config.maxKeys or request more memory" (int64 .Values.config.maxKeys)) -}}
{{- end -}}
{{- if and .Values.replicas (gt (int .Values.config.minMembers) (int .Values.replicas)) -}}
{{- fail "config.minMembers: must not be greater than replicas, or no node could ever make a decision" -}}
{{- end -}}
{{- if and (gt (int .Values.replicas) 1) (eq (int .Values.config.minMembers) (int .Values.replicas)) -}}
{{- fail "config.minMembers: must be less than replicas, or restarting one node would stop all decisions" -}}
{{- end -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.fullname" .) -}}
{{- $steps := "To change the volumes of a running cluster, follow the steps in docs/persistence.md" -}}
{{- if ne (empty .spec.volumeClaimTemplates) (empty ($.Values.persistence).enabled) -}}
{{- fail (printf "persistence.enabled: Kubernetes can't add volumes to an existing StatefulSet or remove them. %s" $steps) -}}
{{- end -}}
{{- range .spec.volumeClaimTemplates -}}
{{- $is := include "sluice.volumeBytes" .spec.resources.requests.storage | int64 -}}
{{- if or (ne (.spec.storageClassName | default "") $.Values.persistence.storageClass) (and $is (ne $is (include "sluice.volumeBytes" $.Values.persistence.size | int64))) -}}
{{- fail (printf "persistence.size, persistence.storageClass: the existing StatefulSet has the size %s and the storage class %q, and Kubernetes can't change them. %s" .spec.resources.requests.storage (.spec.storageClassName | default "") $steps) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range $port, $of := $tls -}}
{{- if and $of.clientCA (not $of.secret) -}}
{{- fail (printf "tls.%s.clientCA: requires tls.%s.secret" $port $port) -}}
{{- end -}}
{{- if and $of.allow (not $of.clientCA) -}}
{{- fail (printf "tls.%s.allow: requires tls.%s.clientCA" $port $port) -}}
{{- end -}}
{{- if and $of.mode (not $of.secret) -}}
{{- fail (printf "tls.%s.mode: requires tls.%s.secret" $port $port) -}}
{{- end -}}
{{- end -}}
{{- if and (eq $tls.gateways.mode "accept") $tls.gateways.clientCA -}}
{{- fail "tls.gateways.clientCA: can't be used with tls.gateways.mode=accept, because plain text callers have no client certificate. Set the mode to require" -}}
{{- end -}}
{{- if and .Values.secrets.gossipKey.mode (not .Values.secrets.gossipKey.name) -}}
{{- fail "secrets.gossipKey.mode: requires secrets.gossipKey.name" -}}
{{- end -}}
{{- range $port := list "peer" "admin" -}}
{{- $of := get $tls $port -}}
{{- if and $of.clientCA (eq $of.clientCA $tls.gateways.clientCA) (not $of.allow) -}}
{{- fail (printf "tls.%s.allow: is required, because this port trusts the same CA as tls.gateways.clientCA. Without a list of allowed names, a gateway's certificate would give access to this port" $port) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.tls.certManager.enabled (not .Values.tls.certManager.issuer.name) -}}
{{- fail "tls.certManager.issuer.name: is required when tls.certManager.enabled is true" -}}
{{- end -}}
{{- if and .Values.policy.envoyConfigMap (not .Values.config.envoyRateLimit) -}}
{{- fail "policy.envoyConfigMap: requires config.envoyRateLimit=true" -}}
{{- end -}}
{{- if (.Values.policy.xds).server -}}
{{- if .Values.policy.envoyConfigMap -}}
{{- fail "policy.xds.server: can't be used together with policy.envoyConfigMap, because nodes load Envoy rules from only one source" -}}
{{- end -}}
{{- if not .Values.config.envoyRateLimit -}}
{{- fail "policy.xds.server: requires config.envoyRateLimit=true" -}}
{{- end -}}
{{- else if (.Values.policy.xds).tlsSecret -}}
{{- fail "policy.xds.tlsSecret: requires policy.xds.server" -}}
{{- end -}}
{{- if not .Values.policy.existingConfigMap -}}
{{- include "sluice.checkMergedTiers" . -}}
{{- include "sluice.checkPolicy" (include "sluice.document" . | fromYaml) -}}
{{- end -}}
{{- include "sluice.checkLookup" . -}}
{{- include "sluice.checkUpgrade" . -}}
{{- end -}}
