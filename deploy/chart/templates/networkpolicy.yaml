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
    # Traffic between nodes.
    - from:
        - podSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
      ports:
        {{- include "sluice.nodePorts" . | nindent 8 }}
    {{- with .Values.networkPolicy.gateways }}
    {{- if eq (toString .) "any" }}
    # Gateways in any namespace.
    - ports:
    {{- else }}
    # Gateways. List all of them: one that can't reach the nodes fails open or fails closed.
    - from:
        {{- toYaml . | nindent 8 }}
      ports:
    {{- end }}
        - {port: grpc, protocol: TCP}
        {{- if $.Values.config.http }}
        - {port: http, protocol: TCP}
        {{- end }}
    {{- end }}
    {{- if (.Values.gateway).enabled }}
    # The gateway of this release.
    - from:
        - podSelector:
            matchLabels:
              {{- include "sluice.gateway.selector" . | nindent 14 }}
      ports:
        - {port: grpc, protocol: TCP}
    {{- end }}
    {{- with .Values.networkPolicy.operators }}
    # Operators and Prometheus, on the admin port.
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
    {{- include "sluice.dnsEgress" . | nindent 4 }}
    {{- with (.Values.policy.xds).server }}
    # The xDS server.
    - ports:
        - {port: {{ splitList ":" . | last }}, protocol: TCP}
    {{- end }}
    {{- with include "sluice.lookupEgress" . | trim }}
    {{- nindent 4 . }}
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
