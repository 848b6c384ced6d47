{{/*
What the values say about key lookups, as YAML:
  files:       the mounted files, by the field of key_lookup that names them
  port:        the application's port for the network policy, or 0 if it is unknown
  changesPort: the same for the feed of changes, or 0 if the feed needs no port of its own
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
{{- $changesPort := $values.changesPort | default 0 -}}
{{- with and (not .Values.policy.existingConfigMap) (.Values.policy.document).key_lookup -}}
{{- $address := include "sluice.urlAddress" .url -}}
{{- $port = $port | default (splitList ":" $address | last) -}}
{{- /* A feed at the lookup's address has the lookup's targetPort too. */ -}}
{{- if and .changes_url (ne (include "sluice.urlAddress" .changes_url) $address) -}}
{{- $changesPort = $changesPort | default (include "sluice.urlAddress" .changes_url | splitList ":" | last) -}}
{{- end -}}
{{- end -}}
{{- toYaml (dict "files" $files "port" (int $port) "changesPort" (int $changesPort)) -}}
{{- end -}}

{{/* The host and port of a URL, as host:port. */}}
{{- define "sluice.urlAddress" -}}
{{- $host := regexFind "^https?://[^/?#]+" . | splitList "/" | last -}}
{{- $host }}{{ if not (regexMatch ":[0-9]+$" $host) }}:{{ hasPrefix "https:" . | ternary 443 80 }}{{ end -}}
{{- end -}}

{{/* The policy file: policy.document, with the mounted files named in its key_lookup. */}}
{{- define "sluice.policy" -}}
{{- $document := include "sluice.document" . | fromYaml -}}
{{- with $document.key_lookup -}}
{{- $_ := merge . (include "sluice.lookup" $ | fromYaml).files -}}
{{- end -}}
{{- toYaml $document -}}
{{- end -}}

{{/*
The source of the volume "policy". The token and the CA share the policy's folder, so a policy with
relative paths works unchanged on a laptop, on a server and in a pod. It takes a list of the root
context and the suffix of the chart's ConfigMap that has the policy.
*/}}
{{- define "sluice.policyVolume" -}}
{{- $suffix := last . -}}
{{- with first . -}}
{{- $configMap := .Values.policy.existingConfigMap | default (printf "%s-%s" (include "sluice.fullname" .) $suffix) -}}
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
{{- end -}}

{{/* Fails if policy.lookup contradicts itself or the key_lookup of policy.document. */}}
{{- define "sluice.checkLookup" -}}
{{- $lookup := include "sluice.lookup" . | fromYaml -}}
{{- if and (.Values.policy.lookup).caSecret (.Values.policy.lookup).caConfigMap -}}
{{- fail "policy.lookup.caSecret: can't be used together with policy.lookup.caConfigMap. Remove one of the two values" -}}
{{- end -}}
{{- with and (not .Values.policy.existingConfigMap) (.Values.policy.document).key_lookup -}}
{{- $settings := . -}}
{{- range $field, $url := pick . "url" "changes_url" -}}
{{- if gt (include "sluice.urlAddress" $url | splitList ":" | last | int) 65535 -}}
{{- fail (printf "policy.document.key_lookup.%s: the port must be at most 65535" $field) -}}
{{- end -}}
{{- end -}}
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
{{- if and (hasPrefix "http:" .url) (not (hasPrefix "https:" (.changes_url | default ""))) (or .ca_file $lookup.files.ca_file) -}}
{{- fail "policy.document.key_lookup.url: starts with http://, so the CA has no effect. Use https:// or remove the CA" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The egress rule for key lookups, or nothing if there are no lookups. */}}
{{- define "sluice.lookupEgress" -}}
{{- $lookup := include "sluice.lookup" . | fromYaml }}
{{- with list $lookup.port $lookup.changesPort | compact | uniq }}
# Your application, for key lookups and the feed of changes.
- ports:
    {{- range . }}
    - {port: {{ int . }}, protocol: TCP}
    {{- end }}
{{- end }}
{{- end -}}
