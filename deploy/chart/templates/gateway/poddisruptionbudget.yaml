{{- if and (.Values.gateway).enabled .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "sluice.fullname" . }}-gateway
  {{- include "sluice.gateway.meta" . | nindent 2 }}
spec:
  maxUnavailable: 1
  # A gateway holds no counts, so one that isn't ready can always be evicted.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "sluice.gateway.selector" . | nindent 6 }}
{{- end }}
