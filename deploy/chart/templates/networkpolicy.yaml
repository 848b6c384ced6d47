{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sluice.fullname" . }}
  {{- include "sluice.meta" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    # Nodes among themselves.
    - from:
        - podSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
      ports:
        {{- include "sluice.nodePorts" . | nindent 8 }}
    {{- with .Values.networkPolicy.gateways }}
    {{- if eq (toString .) "any" }}
    # Gateways, wherever they run. One that is kept out gets no answer: it lets all requests pass, or none.
    - ports:
    {{- else }}
    # Gateways.
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
    {{- end }}
        - {port: grpc, protocol: TCP}
        {{- if $.Values.config.http }}
        - {port: http, protocol: TCP}
        {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.operators }}
    # Operators and Prometheus.
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
        - {port: admin, protocol: TCP}
    {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
      ports:
        {{- include "sluice.nodePorts" . | nindent 8 }}
    # Names, wherever they are resolved.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    {{- with (.Values.policy.xds).server }}
    # The xDS server.
    - ports:
        - {port: {{ splitList ":" . | last }}, protocol: TCP}
    {{- end }}
    {{- with (include "sluice.lookup" . | fromYaml).port }}
    # The application, for key lookups.
    - ports:
        - {port: {{ int . }}, protocol: TCP}
    {{- end }}
    {{- with .Values.networkPolicy.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- define "sluice.nodePorts" -}}
- {port: 7946, protocol: TCP}
- {port: 7946, protocol: UDP}
- {port: 7071, protocol: TCP}
{{- end -}}
