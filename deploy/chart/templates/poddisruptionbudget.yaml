{{- if .Values.podDisruptionBudget.enabled }}
# Evict one pod at a time. Each key is stored on two nodes, and its counts are lost if both nodes
# stop together.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "sluice.fullname" . }}
  {{- include "sluice.meta" . | nindent 2 }}
spec:
  maxUnavailable: 1
  {{- if ne (int .Values.replicas) 1 }}
  # A node that is not ready may still hold counts, so Kubernetes evicts it only while enough other
  # nodes are ready.
  unhealthyPodEvictionPolicy: IfHealthyBudget
  {{- else }}
  # A single node has no replica to wait for. With IfHealthyBudget, Kubernetes could never evict the
  # node while it is not ready.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
{{- end }}
