{{/*
What the values say about key lookups, as YAML:
  files: the mounted files, by the field of key_lookup that names them
  port:  the application's port for the network policy, or 0 if it is unknown
policy.lookup may be missing, because `helm upgrade --reuse-values` leaves out new defaults.
*/}}
{{- define "sluice.lookup" -}}
{{- $values := .Values.policy.lookup | default dict -}}
{{- $files := dict -}}
{{- if ($values.token).name -}}
{{- $_ := set $files "token_file" "lookup.token" -}}
{{- end -}}
{{- if or $values.caSecret $values.caConfigMap -}}
{{- $_ := set $files "ca_file" "lookup-ca.crt" -}}
{{- end -}}
{{- $port := $values.port | default 0 -}}
{{- if and (not $port) (not .Values.policy.existingConfigMap) -}}
{{- with ((.Values.policy.document).key_lookup).url -}}
{{- $explicit := regexFind "^https?://[^/?#]+" . | regexFind ":[0-9]+$" | trimPrefix ":" -}}
{{- $port = $explicit | default (hasPrefix "https:" . | ternary 443 80) -}}
{{- end -}}
{{- end -}}
{{- toYaml (dict "files" $files "port" (int $port)) -}}
{{- end -}}

{{/* policy.document, with the mounted files named in its key_lookup. */}}
{{- define "sluice.policy" -}}
{{- $document := deepCopy .Values.policy.document -}}
{{- with $document.key_lookup -}}
{{- $_ := merge . (include "sluice.lookup" $ | fromYaml).files -}}
{{- end -}}
{{- toYaml $document -}}
{{- end -}}

{{/*
The source of the volume "policy". The token and the CA share the policy's folder, so a policy with
relative paths works unchanged on a laptop, on a server and in a pod.
*/}}
{{- define "sluice.policyVolume" -}}
{{- $configMap := .Values.policy.existingConfigMap | default (printf "%s-policy" (include "sluice.fullname" .)) -}}
{{- $files := (include "sluice.lookup" . | fromYaml).files -}}
{{- if $files -}}
projected:
  defaultMode: 0440
  sources:
    - configMap:
        name: {{ $configMap }}
    {{- with .Values.policy.lookup }}
    {{- if $files.token_file }}
    - secret:
        name: {{ .token.name | quote }}
        items:
          - {key: {{ .token.key | default "token" | quote }}, path: {{ $files.token_file }}}
    {{- end }}
    {{- if $files.ca_file }}
    - {{ empty .caSecret | ternary "configMap" "secret" }}:
        name: {{ .caSecret | default .caConfigMap | quote }}
        items:
          - {key: ca.crt, path: {{ $files.ca_file }}}
    {{- end }}
    {{- end }}
{{- else -}}
configMap:
  name: {{ $configMap }}
{{- end -}}
{{- end -}}

{{/* Fails if policy.lookup contradicts itself or the key_lookup of policy.document. */}}
{{- define "sluice.checkLookup" -}}
{{- $lookup := include "sluice.lookup" . | fromYaml -}}
{{- if and (.Values.policy.lookup).caSecret (.Values.policy.lookup).caConfigMap -}}
{{- fail "policy.lookup.caSecret: can't be used together with policy.lookup.caConfigMap. Remove one of the two values" -}}
{{- end -}}
{{- if gt (int $lookup.port) 65535 -}}
{{- fail "policy.document.key_lookup.url: the port must be at most 65535" -}}
{{- end -}}
{{- with and (not .Values.policy.existingConfigMap) (.Values.policy.document).key_lookup -}}
{{- $settings := . -}}
{{- range $field, $value := dict "token_file" "policy.lookup.token.name" "ca_file" "policy.lookup.caSecret or caConfigMap" -}}
{{- $path := get $settings $field -}}
{{- $mounted := get $lookup.files $field -}}
{{- if and $path $mounted (ne $path $mounted) -}}
{{- fail (printf "policy.document.key_lookup.%s: doesn't match the file that the chart mounts for %s. Remove this field, and the chart will set it to %s" $field $value $mounted) -}}
{{- end -}}
{{- /* An absolute path may be a file that something else puts into the pod, such as a secrets agent. */ -}}
{{- if and $path (not $mounted) (not (isAbs $path)) -}}
{{- fail (printf "policy.document.key_lookup.%s: this file doesn't exist in the pods. Remove this field and set %s instead" $field $value) -}}
{{- end -}}
{{- end -}}
{{- if and (hasPrefix "http:" .url) (or .ca_file $lookup.files.ca_file) -}}
{{- fail "policy.document.key_lookup.url: starts with http://, so the CA has no effect. Use https:// or remove the CA" -}}
{{- end -}}
{{- end -}}
{{- end -}}
