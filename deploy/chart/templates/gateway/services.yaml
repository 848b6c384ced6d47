{{- if (.Values.gateway).enabled }}
{{- $gateway := include "sluice.gateway" . | fromYaml }}
{{- $scheme := empty $gateway.tlsSecret | ternary "http" "https" }}
# The address that your API's clients, or your ingress controller, connect to.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.fullname" . }}-gateway
  {{- include "sluice.gateway.meta" . | nindent 2 }}
  {{- with $gateway.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $gateway.service.type }}
  {{- if eq $gateway.service.type "LoadBalancer" }}
  # Local keeps the client's address, by which the gateway limits requests without a key.
  externalTrafficPolicy: {{ $gateway.service.externalTrafficPolicy | default "Local" }}
  {{- with $gateway.service.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "sluice.gateway.selector" . | nindent 4 }}
  ports:
    - {name: {{ $scheme }}, port: {{ $gateway.service.port }}, targetPort: api, appProtocol: {{ $scheme }}}
---
# The metrics have their own Service, so that a load balancer doesn't expose them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sluice.fullname" . }}-gateway-admin
  {{- include "sluice.gateway.meta" . | nindent 2 }}
    sluice/port: admin
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.gateway.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 8090, targetPort: admin, appProtocol: http}
{{- end }}
