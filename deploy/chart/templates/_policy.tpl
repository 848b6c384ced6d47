{{/* What the schema cannot say of a policy: references between its parts, and how long a period is. */}}
{{- define "sluice.checkPolicy" -}}
{{- $tiers := .tiers -}}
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
{{- $ttl := include "sluice.periodMillis" (.ttl | default "30s") | float64 -}}
{{- if or (lt $ttl 999.999) (gt $ttl 86400000.001) -}}
{{- fail (printf "policy.document.key_lookup.ttl: must be between 1s and 1d, but is %s" .ttl) -}}
{{- end -}}
{{- with .max_stale -}}
{{- $stale := include "sluice.periodMillis" . | float64 -}}
{{- if or (lt (addf $stale 0.001) (mulf $ttl 2)) (gt $stale 2592000000.001) -}}
{{- fail (printf "policy.document.key_lookup.max_stale: must be at least twice the ttl and at most 30d, but is %s" .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "sluice.checkWindows" -}}
{{- $at := .at -}}
{{- range $i, $window := .windows -}}
{{- include "sluice.checkPeriod" (dict "at" (printf "%s.windows[%d]" $at $i) "per" $window.per) -}}
{{- end -}}
{{- end -}}

{{- define "sluice.checkMeters" -}}
{{- $at := .at -}}
{{- range $name, $windows := .meters -}}
{{- range $i, $window := $windows -}}
{{- include "sluice.checkPeriod" (dict "at" (printf "%s.meters.%s[%d]" $at $name $i) "per" $window.per) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The milliseconds of a period such as 1h30m. */}}
{{- define "sluice.periodMillis" -}}
{{- $units := dict "ns" 0.000001 "us" 0.001 "µs" 0.001 "μs" 0.001 "ms" 1.0 "s" 1000.0 "m" 60000.0 "h" 3600000.0 "d" 86400000.0 -}}
{{- $millis := 0.0 -}}
{{- range regexFindAll "[0-9.]+[a-zµμ]+" . -1 -}}
{{- $unit := regexFind "[a-zµμ]+" . -}}
{{- $millis = addf $millis (mulf (trimSuffix $unit . | float64) (get $units $unit)) -}}
{{- end -}}
{{- $millis -}}
{{- end -}}

{{/* Periods are from 10 ms to 30 days. The schema says where calendar periods are allowed. */}}
{{- define "sluice.checkPeriod" -}}
{{- if not (hasPrefix "calendar_" (.per | default "")) -}}
{{- $millis := include "sluice.periodMillis" (.per | default "1m") | float64 -}}
{{- if or (lt $millis 9.999999) (gt $millis 2592000000.001) -}}
{{- fail (printf "policy.document.%s.per: must be between 10ms and 30d, but is %s" .at .per) -}}
{{- end -}}
{{- end -}}
{{- end -}}
