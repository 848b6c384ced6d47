{{- if (.Values.gateway).enabled }}
{{- include "sluice.gateway.check" . }}
{{- $gateway := include "sluice.gateway" . | fromYaml }}
{{- $secrets := include "sluice.gateway.secrets" . | fromYaml }}
{{- $name := printf "%s-gateway" (include "sluice.fullname" .) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "sluice.gateway.meta" . | nindent 2 }}
  annotations:
    sluice/replicas: {{ $gateway.replicas | default "null" | quote }}
spec:
  {{- with include "sluice.replicas" (list "Deployment" $name .Release.Namespace $gateway.replicas) }}
  replicas: {{ . }}
  {{- end }}
  {{- with $gateway.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "sluice.gateway.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "sluice.gateway.selector" . | nindent 8 }}
        app.kubernetes.io/component: gateway
        {{- with $gateway.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        # A gateway reads these settings only when it starts, so a change must replace the pods.
        sluice/startup-settings: {{ pick $gateway.config "target_only" "fail" "allowance" "timeout" "upstream_proxy" | toJson | sha256sum | quote }}
        {{- with merge dict ($gateway.podAnnotations | default dict) (include "sluice.podAnnotations" . | fromYaml) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "sluice.podSettings" . | nindent 6 }}
      # The sum of the pause before SIGTERM, the time for in-flight requests, and a 15 s margin.
      terminationGracePeriodSeconds: {{ add $gateway.drainDelaySeconds $gateway.drainTimeoutSeconds 15 }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "kubernetes.io/hostname" .Values.spread.hosts "topology.kubernetes.io/zone" .Values.spread.zones }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          labelSelector:
            matchLabels:
              {{- include "sluice.gateway.selector" $ | nindent 14 }}
          # Old pods and tainted machines don't count, so they can't block a rollout or a drain.
          matchLabelKeys: [pod-template-hash]
          nodeTaintsPolicy: Honor
        {{- end }}
      {{- range $field, $value := pick $gateway "affinity" "nodeSelector" "priorityClassName" "tolerations" }}
      {{- if $value }}
      {{- dict $field $value | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      containers:
        - name: gateway
          image: {{ include "sluice.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- include "sluice.gateway.args" . | nindent 12 }}
          {{- if or $gateway.upstreamCA $gateway.extraEnv }}
          env:
            {{- if $gateway.upstreamCA }}
            - {name: SSL_CERT_FILE, value: /etc/sluice/upstream-ca/ca.crt}
            {{- end }}
            {{- with $gateway.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          ports:
            - {name: api, containerPort: 8080}
            - {name: admin, containerPort: 8090}
          startupProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTP}
            periodSeconds: 1
            # A policy with many keys takes a while to load.
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /livez, port: admin, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A new pod is ready once it has reached a node. It then stays ready, even in an outage.
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          {{- with $gateway.drainDelaySeconds }}
          # Delay SIGTERM until the Service and its load balancer send the pod no more connections.
          lifecycle:
            preStop:
              sleep:
                seconds: {{ . }}
          {{- end }}
          {{- with $gateway.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- include "sluice.containerSecurity" . | nindent 10 }}
          volumeMounts:
            {{- range concat (list "gateway" "policy") (keys $secrets | sortAlpha) }}
            - {name: {{ . }}, mountPath: /etc/sluice/{{ . }}, readOnly: true}
            {{- end }}
      volumes:
        - name: gateway
          configMap:
            name: {{ $name }}
        - name: policy
          {{- include "sluice.policyVolume" (list . "policy") | nindent 10 }}
        {{- range $folder, $secret := $secrets }}
        - name: {{ $folder }}
          secret:
            secretName: {{ $secret.name | quote }}
            defaultMode: 0440
            items:
              {{- range $secret.keys }}
              - {key: {{ quote . }}, path: {{ quote . }}}
              {{- end }}
        {{- end }}
{{- end }}
