{{- if .Values.tls.certManager.enabled }}
{{- $name := include "sluice.fullname" . }}
{{- $ns := .Release.Namespace }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  {{- include "sluice.meta" . | nindent 2 }}
spec:
  secretName: {{ $name }}-tls
  duration: {{ .Values.tls.certManager.duration }}
  renewBefore: {{ .Values.tls.certManager.renewBefore }}
  privateKey:
    algorithm: ECDSA
    size: 256
    rotationPolicy: Always
  # Nodes call each other, so they use this certificate both as servers and as clients.
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - {{ include "sluice.nodeName" . }}
    {{- range list "nodes" "admin" }}
    - {{ $name }}-{{ . }}.{{ $ns }}.svc
    {{- end }}
    {{- range .Values.tls.certManager.extraNames }}
    - {{ . | quote }}
    {{- end }}
  issuerRef:
    {{- toYaml .Values.tls.certManager.issuer | nindent 4 }}
{{- end }}
