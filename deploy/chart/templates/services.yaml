{{- $name := include "sluice.fullname" . }}
# The load-balanced address of the nodes. Any node can serve a call for any key.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "sluice.meta" . | nindent 2 }}
  {{- with .Values.serviceAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: ClusterIP
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    {{- include "sluice.gatewayPorts" . | nindent 4 }}
---
# Resolves to the addresses of all ready nodes. Use this Service for clients that choose a node
# themselves, such as the Go client.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "sluice.meta" . | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    {{- include "sluice.gatewayPorts" . | nindent 4 }}
---
# Nodes discover each other through this Service. It includes pods that are not ready, because a
# node becomes ready only after it has looked for the other nodes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-gossip
  {{- include "sluice.meta" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: gossip, port: 7946, targetPort: gossip, appProtocol: tcp}
    - {name: gossip-udp, port: 7946, targetPort: gossip-udp, protocol: UDP}
    - {name: peer, port: 7071, targetPort: peer, appProtocol: tcp}
---
# The admin port, for operators and Prometheus. This Service includes pods that are not ready, so
# that you can diagnose them.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "sluice.labels" . | nindent 4 }}
    sluice/port: admin
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 7090, targetPort: admin, appProtocol: {{ include "sluice.protocol" (list . "admin" "http") }}}
{{- define "sluice.gatewayPorts" -}}
- {name: grpc, port: 7070, targetPort: grpc, appProtocol: {{ include "sluice.protocol" (list . "gateways" "kubernetes.io/h2c") }}}
{{- if .Values.config.http }}
- {name: http, port: 7080, targetPort: http, appProtocol: {{ include "sluice.protocol" (list . "gateways" "http") }}}
{{- end }}
{{- end -}}
{{/* How a port speaks: as named, or with TLS. Takes the root, the port, and what it is without. While gateways change to TLS one by one, those that
go by the Service stay as they are. */}}
{{- define "sluice.protocol" -}}
{{- $port := get (include "sluice.tls" (index . 0) | fromYaml) (index . 1) -}}
{{- or (empty $port.secret) (eq $port.mode "accept") | ternary (index . 2) "https" -}}
{{- end -}}
