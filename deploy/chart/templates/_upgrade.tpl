{{/*
Stops an upgrade from 0.6.0 that could cut callers off, until confirmUpgrade is set. It needs the
running objects, so it does nothing in helm template. deploy/upgrade-check does the same without Helm.
*/}}
{{- define "sluice.checkUpgrade" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.fullname" .) -}}
{{- $chart := get (($live.metadata).labels | default dict) "helm.sh/chart" -}}
{{- if and (hasPrefix "sluice-0.6." $chart) (ne (.Values.confirmUpgrade | default "") "0.7.0") -}}
{{- with include "sluice.upgradeChanges" . | trim -}}
{{- fail (printf "Sluice was not upgraded, because 0.7.0 may reject callers of this release:\n%s\nNothing has changed. When your callers are ready, add confirmUpgrade: \"0.7.0\" to your values and repeat the upgrade." .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A line for each value with which 0.7.0 rejects callers that 0.6.0 accepts. */}}
{{- define "sluice.upgradeChanges" -}}
{{- $network := .Values.networkPolicy -}}
{{- $extra := toJson (list .Values.extraArgs .Values.extraEnv) | lower | replace "_" "-" -}}
{{- if and $network.enabled (eq (toJson $network.gateways) `[{"podSelector":{}}]`) (include "sluice.admitsEveryPod" .) }}
- networkPolicy.gateways: by default, only pods in the namespace {{ .Release.Namespace }} can now call the nodes. List your gateways and clients in other namespaces there, or set it to "any".
{{- end }}
{{- if and .Values.config.http (or .Values.secrets.httpTokens.name (contains "http-token-file" $extra)) }}
- secrets.httpTokens: the tokens now cover the whole HTTP port. Make sure that every proxy sends X-Sluice-Token on all its calls to /v1/auth, or its clients get 503. DELETE /v1/leases needs the token too.
{{- end }}
{{- if and (or $network.operators (not $network.enabled)) (not (or .Values.secrets.adminTokens.name .Values.tls.admin.clientCA (contains "admin-token-file" $extra))) }}
- secrets.adminTokens: without it, other pods now get only probes and metrics from the admin port. If they run sluice commands or open the status page, set it and serviceMonitor.token. kubectl exec and port-forward need no change.
{{- end }}
{{- if and (.Values.gateway).enabled (.Values.gateway.upstreamKey).name (or .Values.policy.existingConfigMap (not (.Values.policy.document).require_known_keys)) }}
- gateway.upstreamKey: only customers get this key now, and other keys get 401. Make sure that the policy lists or looks up every caller's key.
{{- end }}
{{- range $name := .Values.tls.gateways.allow }}
{{- if has (regexReplaceAll "^[^.]*" $name "*") $.Values.tls.admin.allow }}
- tls.admin.allow: a wildcard no longer admits {{ $name }}, which is listed in tls.gateways.allow. If an operator has such a certificate, list its full name.
{{- end }}
{{- end }}
{{- end -}}

{{/* Not empty if the running release lets every pod call the nodes. */}}
{{- define "sluice.admitsEveryPod" -}}
{{- $live := lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace (include "sluice.fullname" .) -}}
{{- if not $live }}true{{ end -}}
{{- range ($live.spec).ingress }}{{ if not .from }}true{{ end }}{{ end -}}
{{- end -}}
