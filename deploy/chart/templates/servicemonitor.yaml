{{- if .Values.serviceMonitor.enabled }}
{{- $tls := include "sluice.tls" . | fromYaml }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "sluice.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The alerts and the dashboard identify nodes by the job and instance labels.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
      sluice/port: admin
  namespaceSelector:
    matchNames: [{{ .Release.Namespace }}]
  endpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      {{- if $tls.admin.secret }}
      scheme: https
      tlsConfig:
        serverName: {{ .Values.serviceMonitor.serverName | default (include "sluice.nodeName" .) }}
        {{- with .Values.serviceMonitor.caSecret }}
        ca:
          secret: {name: {{ . }}, key: ca.crt}
        {{- end }}
      {{- end }}
      {{- if .Values.serviceMonitor.token.name }}
      authorization:
        credentials:
          {{- toYaml .Values.serviceMonitor.token | nindent 10 }}
      {{- end }}
{{- end }}
