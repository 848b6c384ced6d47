{{- if and (.Values.gateway).enabled .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "sluice.fullname" . }}-gateway
  {{- include "sluice.gateway.meta" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The job is sluice-gateway. The alerts take every target of the job sluice for a node.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "sluice.gateway.selector" . | nindent 6 }}
      sluice/port: admin
  namespaceSelector:
    matchNames: [{{ .Release.Namespace }}]
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
