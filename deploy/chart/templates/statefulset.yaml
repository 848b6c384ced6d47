{{- include "sluice.check" . }}
{{- $tls := include "sluice.tls" . | fromYaml }}
{{- $name := include "sluice.fullname" . }}
{{- $files := dict "cluster-key" .Values.secrets.clusterKey "gossip-key" .Values.secrets.gossipKey "grpc-tokens" .Values.secrets.grpcTokens "http-tokens" .Values.secrets.httpTokens "admin-tokens" .Values.secrets.adminTokens }}
{{- $scheme := empty $tls.admin.secret | ternary "HTTP" "HTTPS" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "sluice.meta" . | nindent 2 }}
  annotations:
    sluice/replicas: {{ .Values.replicas | default "null" | quote }}
spec:
  serviceName: {{ $name }}-gossip
  {{- with include "sluice.nodeReplicas" . }}
  replicas: {{ . }}
  {{- end }}
  # Start all pods at once. With ordered startup, a node would wait for nodes that Kubernetes has
  # not created yet.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      {{- include "sluice.selector" . | nindent 6 }}
  template:
    metadata:
      # The pods have no version labels, so that a new chart version alone doesn't restart them.
      labels:
        {{- include "sluice.selector" . | nindent 8 }}
        app.kubernetes.io/component: rate-limiter
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with merge dict (.Values.podAnnotations | default dict) (include "sluice.podAnnotations" . | fromYaml) }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "sluice.podSettings" . | nindent 6 }}
      # The sum of the pause before SIGTERM, up to 40 s for the node's shutdown, and a 10 s margin.
      terminationGracePeriodSeconds: {{ add .Values.drainDelaySeconds 50 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.hosts }}
          labelSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          labelSelector:
            matchLabels:
              {{- include "sluice.selector" . | nindent 14 }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: sluice
          image: {{ include "sluice.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- include "sluice.args" . | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- if not (regexMatch "\"name\":\"SLUICE_ZONE\"" (toJson .Values.extraEnv)) }}
            # Kubernetes 1.35 and later copy this label from the pod's machine. Without the label, the
            # variable is empty and the node has no zone.
            - name: SLUICE_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            - name: GOMAXPROCS
              valueFrom:
                resourceFieldRef:
                  resource: limits.cpu
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef:
                  resource: requests.memory
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: grpc, containerPort: 7070}
            - {name: peer, containerPort: 7071}
            {{- if .Values.config.http }}
            - {name: http, containerPort: 7080}
            {{- end }}
            - {name: admin, containerPort: 7090}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
          # /livez checks only the node's own process. It ignores the connections to other nodes,
          # because a restart can't fix a network problem.
          startupProbe:
            httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 1
            # Allows ten minutes, because /livez responds only after the node has loaded its stored counts.
            failureThreshold: 600
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          {{- with .Values.drainDelaySeconds }}
          # Delay SIGTERM until Kubernetes has removed the pod from the Services. A node closes its
          # ports as soon as it has handed over its keys, so callers could otherwise get errors.
          lifecycle:
            preStop:
              sleep:
                seconds: {{ . }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          {{- include "sluice.containerSecurity" . | nindent 10 }}
          volumeMounts:
            # Mount whole directories. Kubernetes never updates a file that is mounted with subPath.
            - {name: policy, mountPath: /etc/sluice/policy, readOnly: true}
            {{- if .Values.policy.envoyConfigMap }}
            - {name: envoy, mountPath: /etc/sluice/envoy, readOnly: true}
            {{- end }}
            {{- if (.Values.policy.xds).tlsSecret }}
            - {name: tls-xds, mountPath: /etc/sluice/tls-xds, readOnly: true}
            {{- end }}
            {{- if (.Values.persistence).enabled }}
            - {name: data, mountPath: /var/lib/sluice}
            {{- end }}
            {{- range $file, $of := $files }}
            {{- if $of.name }}
            - {name: {{ $file }}, mountPath: /etc/sluice/{{ $file }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- range $port, $of := $tls }}
            {{- if $of.secret }}
            - {name: tls-{{ $port }}, mountPath: /etc/sluice/tls-{{ $port }}, readOnly: true}
            {{- end }}
            {{- if $of.clientCA }}
            - {name: ca-{{ $port }}, mountPath: /etc/sluice/ca-{{ $port }}, readOnly: true}
            {{- end }}
            {{- end }}
      volumes:
        - name: policy
          {{- include "sluice.policyVolume" (list . "policy") | nindent 10 }}
        {{- with .Values.policy.envoyConfigMap }}
        - name: envoy
          configMap:
            name: {{ . }}
        {{- end }}
        {{- with (.Values.policy.xds).tlsSecret }}
        - name: tls-xds
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items:
              - {key: ca.crt, path: ca.crt}
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
        {{- end }}
        {{- range $file, $of := $files }}
        {{- if $of.name }}
        - name: {{ $file }}
          secret:
            secretName: {{ $of.name }}
            defaultMode: 0440
            items:
              - {key: {{ $of.key }}, path: {{ $of.key }}}
        {{- end }}
        {{- end }}
        {{- range $port, $of := $tls }}
        {{- if $of.secret }}
        - name: tls-{{ $port }}
          secret:
            secretName: {{ $of.secret }}
            defaultMode: 0440
            items:
              - {key: tls.crt, path: tls.crt}
              - {key: tls.key, path: tls.key}
        {{- end }}
        {{- if $of.clientCA }}
        - name: ca-{{ $port }}
          secret:
            secretName: {{ $of.clientCA }}
            defaultMode: 0440
            items:
              - {key: ca.crt, path: ca.crt}
        {{- end }}
        {{- end }}
  {{- if (.Values.persistence).enabled }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
