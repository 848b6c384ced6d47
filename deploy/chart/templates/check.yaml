{{- /*
Before an upgrade to another image or chart version changes anything, the new image checks the new policy and the gateway's configuration.
A pod can't start with a file that it rejects, so such a file must not reach the running pods.

helm template renders an installation, so it leaves these objects out.
*/ -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "sluice.fullname" .) }}
{{- $sameChart := eq (get (($live.metadata).labels | default dict) "helm.sh/chart") (get (include "sluice.labels" . | fromYaml) "helm.sh/chart") }}
{{- $sameImage := false }}
{{- range ((($live.spec).template).spec).containers }}
{{- $sameImage = or $sameImage (eq .image (include "sluice.image" $)) }}
{{- end }}
{{- if and .Release.IsUpgrade (not (and $sameChart $sameImage)) }}
{{- $name := printf "%s-check" (include "sluice.fullname" .) }}
{{- $hasGateway := (.Values.gateway).enabled }}
{{- $checks := dict "policy" "/etc/sluice/policy/policy.yaml" }}
{{- $upstreamKey := dict }}
{{- if $hasGateway }}
{{- $_ := set $checks "gateway" "/etc/sluice/gateway/gateway.yaml" }}
{{- $upstreamKey = (include "sluice.gateway" . | fromYaml).upstreamKey }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "sluice.meta" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  {{- if not .Values.policy.existingConfigMap }}
  policy.yaml: |
    {{- include "sluice.policy" . | nindent 4 }}
  {{- end }}
  {{- if $hasGateway }}
  gateway.yaml: |
    {{- include "sluice.gateway.config" . | nindent 4 }}
  {{- end }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- /* No Service or disruption budget may select this pod, and a sidecar would keep it from ending. */}}
    {{- $own := dict "app.kubernetes.io/name" "sluice-check" "app.kubernetes.io/component" "check" "sidecar.istio.io/inject" "false" }}
    {{- merge $own (include "sluice.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    # A pod that has failed stays, so that its log can be read.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    linkerd.io/inject: disabled
    {{- include "sluice.podAnnotations" . | nindent 4 }}
spec:
  restartPolicy: Never
  {{- include "sluice.podSettings" . | nindent 2 }}
  {{- with (.Values.affinity).nodeAffinity }}
  affinity:
    {{- dict "nodeAffinity" . | toYaml | nindent 4 }}
  {{- end }}
  {{- range $field, $value := pick .Values "nodeSelector" "priorityClassName" "tolerations" }}
  {{- if $value }}
  {{- dict $field $value | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  containers:
    {{- range $command, $file := $checks }}
    - name: {{ $command }}
      image: {{ include "sluice.image" $ | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      args: [{{ $command }}, check, {{ $file }}]
      resources:
        requests: {cpu: 50m, memory: 64Mi}
        limits: {{ toJson $.Values.resources.limits }}
      {{- include "sluice.containerSecurity" $ | nindent 6 }}
      volumeMounts:
        - {name: policy, mountPath: /etc/sluice/policy, readOnly: true}
        {{- if eq $command "gateway" }}
        - {name: gateway, mountPath: /etc/sluice/gateway, readOnly: true}
        {{- if $upstreamKey.name }}
        - {name: upstream-key, mountPath: /etc/sluice/upstream-key, readOnly: true}
        {{- end }}
        {{- end }}
    {{- end }}
  volumes:
    - name: policy
      {{- include "sluice.policyVolume" (list . "check") | nindent 6 }}
    {{- if $hasGateway }}
    - name: gateway
      configMap:
        name: {{ $name }}
    {{- end }}
    {{- if $upstreamKey.name }}
    - name: upstream-key
      secret:
        secretName: {{ $upstreamKey.name | quote }}
        defaultMode: 0440
        items:
          - {key: {{ quote $upstreamKey.key }}, path: {{ quote $upstreamKey.key }}}
    {{- end }}
{{- end }}
