{{- if not .Values.policy.existingConfigMap }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sluice.fullname" . }}-policy
  {{- include "sluice.meta" . | nindent 2 }}
data:
  policy.yaml: |
    {{- include "sluice.policy" . | nindent 4 }}
{{- end }}
