{{/*
Stops an upgrade from 0.6.0 that could cut callers off, until confirmUpgrade is set. It needs the
running objects, so it does nothing in helm template. deploy/upgrade-check does the same without Helm.
*/}}
{{- define "sluice.checkUpgrade" -}}
{{- if and (include "sluice.previousReleaseRuns" .) (ne (.Values.confirmUpgrade | default "") "0.7.0") -}}
{{- with include "sluice.upgradeChanges" . | trim -}}
{{- fail (printf "Sluice was not upgraded, because 0.7.0 may reject callers of this release:\n%s\nNothing has changed. When your callers are ready, add confirmUpgrade: \"0.7.0\" to your values and repeat the upgrade." .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the running release was installed with the chart of 0.6.0. */}}
{{- define "sluice.previousReleaseRuns" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.fullname" .) -}}
{{- if hasPrefix "sluice-0.6." (get (($live.metadata).labels | default dict) "helm.sh/chart") }}true{{ end -}}
{{- end -}}

{{/*
The chart of 0.6.0 merged the built-in policy into policy.document. This stops an upgrade that would
lose a part of it that the running policy has. confirmUpgrade doesn't apply, because nobody has a
reason to change their limits in this upgrade.
*/}}
{{- define "sluice.checkMergedTiers" -}}
{{- if include "sluice.previousReleaseRuns" . -}}
{{- /* --reuse-values also reuses the old chart's defaults, which have the tiers but not confirmUpgrade. */ -}}
{{- if not (hasKey .Values "confirmUpgrade") -}}
{{- fail "Sluice was not upgraded, because --reuse-values hides the old chart's tiers in the release, and a later upgrade would lose them. Nothing has changed. Save your values with helm get values, and upgrade with --reset-values --values FILE, as docs/operations.md describes." -}}
{{- end -}}
{{- with include "sluice.mergedValues" . -}}
{{- fail (printf "Sluice was not upgraded, because the chart no longer adds its own tiers to policy.document, and the running policy would lose these settings:\n\n%s\n\nNothing has changed. Merge these lines into your values, in place of any null for the same setting, and repeat the upgrade. You can remove what you don't need afterward." .) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The parts of the built-in policy that the running policy has and the new one lacks, as values in YAML. */}}
{{- define "sluice.mergedValues" -}}
{{- $configMap := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-policy" (include "sluice.fullname" .)) -}}
{{- $live := get ($configMap.data | default dict) "policy.yaml" | fromYaml -}}
{{- $new := include "sluice.document" . | fromYaml -}}
{{- $lost := dict -}}
{{- if and (eq (get $live "default_tier") "free") (not (hasKey $new "default_tier")) -}}
{{- $_ := set $lost "default_tier" "free" -}}
{{- end -}}
{{- range $name, $builtIn := (include "sluice.builtInPolicy" . | fromYaml).tiers -}}
{{- range $field, $value := $builtIn -}}
{{- $isRunning := eq (dig "tiers" $name $field "" $live | toJson) (toJson $value) -}}
{{- if and $isRunning (not (hasKey (dig "tiers" $name dict $new) $field)) -}}
{{- $_ := merge $lost (dict "tiers" (dict $name (dict $field $value))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $lost }}{{ toYaml (dict "policy" (dict "document" .)) }}{{ end -}}
{{- end -}}

{{/*
With the chart of 0.6.0, a tier such as pro: {concurrent: 5} got the built-in tier's windows. It
would now be unlimited. This check needs no running objects, so it also works in helm template.
*/}}
{{- define "sluice.checkPartialTiers" -}}
{{- range $name, $builtIn := (include "sluice.builtInPolicy" . | fromYaml).tiers -}}
{{- $tier := get $ $name -}}
{{- if and (hasKey $ $name) (not (or $tier.windows $tier.meters (kindIs "string" $tier.concurrent))) -}}
{{- $merged := deepCopy $builtIn -}}
{{- range $field, $value := $tier }}{{ $_ := set $merged $field $value }}{{ end -}}
{{- fail (printf "policy.document.tiers.%s.windows: is missing, and the chart doesn't fill in the built-in tier of that name. If the tier has no rate limit, add windows: unlimited. To have the built-in limits, write:\n%s" $name (toYaml (dict $name $merged))) -}}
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
