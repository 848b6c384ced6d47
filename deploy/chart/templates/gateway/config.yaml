{{- if (.Values.gateway).enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.fullname" . }}-gateway
  {{- include "sluice.gateway.meta" . | nindent 2 }}
data:
  gateway.yaml: |
    {{- include "sluice.gateway.config" . | nindent 4 }}
{{- end }}
