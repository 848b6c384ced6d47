{{- if and (.Values.gateway).enabled .Values.networkPolicy.enabled }}
{{- $rules := (include "sluice.gateway" . | fromYaml).networkPolicy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.fullname" . }}-gateway
  {{- include "sluice.gateway.meta" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "sluice.gateway.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    {{- with $rules.clients }}
    # Your API's clients.
    - ports:
        - {port: api, protocol: TCP}
      {{- if ne (toString .) "any" }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.operators }}
    # Operators and Prometheus, on the admin port.
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - {port: admin, protocol: TCP}
    {{- end }}
  egress:
    {{- if eq (toString $rules.egress) "any" }}
    - {}
    {{- else }}
    - to:
        - podSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
      ports:
        - {port: 7070, protocol: TCP}
    {{- include "sluice.dnsEgress" . | nindent 4 }}
    {{- with include "sluice.lookupEgress" . | trim }}
    {{- nindent 4 . }}
    {{- end }}
    {{- with $rules.egress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- end }}
{{- end }}
