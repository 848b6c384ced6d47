{{/* The tiers that a node has without a policy. */}}
{{- define "sluice.builtInPolicy" -}}
default_tier: free
tiers:
  free: {windows: [{limit: 10, per: 1m}], concurrent: 2, max_body: 10MiB}
  pro: {windows: [{limit: 60, per: 1m}], concurrent: 10, max_body: 50MiB}
  enterprise: {windows: [{limit: 600, per: 1m}], concurrent: 50, max_body: 200MiB}
{{- end -}}

{{/* policy.document without its null values and x- fields, or the built-in policy if it is empty. As YAML. */}}
{{- define "sluice.document" -}}
{{- with deepCopy (.Values.policy.document | default dict) -}}
{{- include "sluice.removeNulls" . -}}
{{- include "sluice.removeAnchorFields" . -}}
{{- toYaml . -}}
{{- else -}}
{{- include "sluice.builtInPolicy" . -}}
{{- end -}}
{{- end -}}

{{/* A field that begins with x- only defines YAML anchors, which Helm has already expanded. */}}
{{- define "sluice.removeAnchorFields" -}}
{{- range keys . }}{{ if hasPrefix "x-" . }}{{ $_ := unset $ . }}{{ end }}{{ end -}}
{{- end -}}

{{/* A null removes a value in Helm, but some versions keep it if it has no default to remove. */}}
{{- define "sluice.removeNulls" -}}
{{- range $name, $value := . -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $ $name -}}
{{- else if kindIs "map" $value -}}
{{- include "sluice.removeNulls" $value -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
What the schema cannot say of a policy: references between its parts, and how long a period is.
Only Sluice itself finds every mistake, so check.yaml runs it before an upgrade to another release.
*/}}
{{- define "sluice.checkPolicy" -}}
{{- $tiers := .tiers -}}
{{- if not $tiers -}}
{{- fail (printf "policy.document.tiers: is required, because the chart adds no tiers to your policy. To use the built-in tiers, copy these lines into policy.document:\n%s" (include "sluice.builtInPolicy" .)) -}}
{{- end -}}
{{- include "sluice.checkPartialTiers" $tiers -}}
{{- $default := .default_tier | default "" -}}
{{- if and $default (not (hasKey $tiers $default)) -}}
{{- fail "policy.document.default_tier: must be the name of a tier in policy.document.tiers" -}}
{{- end -}}
{{- range $name, $tier := $tiers -}}
{{- include "sluice.checkWindows" (dict "at" (printf "tiers.%s" $name) "windows" $tier.windows) -}}
{{- include "sluice.checkMeters" (dict "at" (printf "tiers.%s" $name) "meters" $tier.meters) -}}
{{- end -}}
{{- range $i, $key := .keys -}}
{{- if and (not $key.tier) (not $default) (gt (len $tiers) 1) -}}
{{- fail (printf "policy.document.keys[%d].tier: is required because the policy has no default_tier" $i) -}}
{{- end -}}
{{- if eq ($key.tier | default "") "@organization" -}}
{{- include "sluice.checkOrganizationOnlyKey" (dict "at" (printf "keys[%d]" $i) "key" $key) -}}
{{- else if and $key.tier (not (hasKey $tiers $key.tier)) -}}
{{- fail (printf "policy.document.keys[%d].tier: must be the name of a tier in policy.document.tiers" $i) -}}
{{- end -}}
{{- include "sluice.checkWindows" (dict "at" (printf "keys[%d]" $i) "windows" $key.windows) -}}
{{- include "sluice.checkMeters" (dict "at" (printf "keys[%d]" $i) "meters" $key.meters) -}}
{{- end -}}
{{- if .call_limits -}}
{{- include "sluice.checkPeriod" (dict "at" "call_limits" "per" .call_limits.per) -}}
{{- end -}}
{{- with .key_lookup -}}
{{- if and (eq (.on_failure | default "") "default_tier") (not $default) (gt (len $tiers) 1) -}}
{{- fail "policy.document.key_lookup.on_failure: is set to default_tier, but the policy has no default tier. Set policy.document.default_tier" -}}
{{- end -}}
{{- include "sluice.checkLookupPeriods" . -}}
{{- end -}}
{{- end -}}

{{/* A key with the tier @organization has only its organization's limits. */}}
{{- define "sluice.checkOrganizationOnlyKey" -}}
{{- if not .key.organization -}}
{{- fail (printf "policy.document.%s.organization: is required, because the key's tier is @organization" .at) -}}
{{- end -}}
{{- range $name := list "windows" "concurrent" "meters" "renews_on" "time_zone" -}}
{{- if hasKey $.key $name -}}
{{- fail (printf "policy.document.%s.%s: cannot be set, because a key with the tier @organization has only its organization's limits" $.at $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "sluice.checkLookupPeriods" -}}
{{- $ttl := include "sluice.periodMillis" (.ttl | default "30s") -}}
{{- if and $ttl (or (lt (float64 $ttl) 999.999) (gt (float64 $ttl) 86400000.001)) -}}
{{- fail (printf "policy.document.key_lookup.ttl: must be between 1s and 1d, but is %s" .ttl) -}}
{{- end -}}
{{- with include "sluice.periodMillis" (.max_stale | default "") -}}
{{- if or (lt (addf . 0.001) (mulf (float64 $ttl) 2)) (gt (float64 .) 2592000000.001) -}}
{{- fail (printf "policy.document.key_lookup.max_stale: must be at least twice the ttl and at most 30d, but is %s" $.max_stale) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "sluice.checkWindows" -}}
{{- $at := .at -}}
{{- range $i, $window := kindIs "slice" .windows | ternary .windows list -}}
{{- include "sluice.checkPeriod" (dict "at" (printf "%s.windows[%d]" $at $i) "per" $window.per) -}}
{{- end -}}
{{- end -}}

{{- define "sluice.checkMeters" -}}
{{- $at := .at -}}
{{- range $name, $windows := .meters -}}
{{- range $i, $window := kindIs "slice" $windows | ternary $windows list -}}
{{- include "sluice.checkPeriod" (dict "at" (printf "%s.meters.%s[%d]" $at $name $i) "per" $window.per) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The milliseconds of a period such as 1h30m, or nothing for other forms, such as 15 minutes. */}}
{{- define "sluice.periodMillis" -}}
{{- if regexMatch `^\+?([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+$` . -}}
{{- $units := dict "ns" 0.000001 "us" 0.001 "µs" 0.001 "μs" 0.001 "ms" 1.0 "s" 1000.0 "m" 60000.0 "h" 3600000.0 "d" 86400000.0 -}}
{{- $millis := 0.0 -}}
{{- range regexFindAll "[0-9.]+[a-zµμ]+" . -1 -}}
{{- $unit := regexFind "[a-zµμ]+" . -}}
{{- $millis = addf $millis (mulf (trimSuffix $unit . | float64) (get $units $unit)) -}}
{{- end -}}
{{- $millis -}}
{{- end -}}
{{- end -}}

{{/* Periods are from 10 ms to 30 days. The schema says where calendar periods are allowed. */}}
{{- define "sluice.checkPeriod" -}}
{{- with include "sluice.periodMillis" (.per | default "1m") -}}
{{- if or (lt (float64 .) 9.999999) (gt (float64 .) 2592000000.001) -}}
{{- fail (printf "policy.document.%s.per: must be between 10ms and 30d, but is %s" $.at $.per) -}}
{{- end -}}
{{- end -}}
{{- end -}}
