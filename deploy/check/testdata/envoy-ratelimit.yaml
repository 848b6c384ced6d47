# What values can break in the Deployment that Envoy Gateway 1.9 makes for its rate limit service.
apiVersion: apps/v1
kind: Deployment
metadata: {name: envoy-ratelimit, namespace: envoy-gateway-system}
spec:
  selector:
    matchLabels: &labels
      app.kubernetes.io/name: envoy-ratelimit
      app.kubernetes.io/component: ratelimit
      app.kubernetes.io/managed-by: envoy-gateway
  template:
    metadata: {labels: *labels}
    spec:
      terminationGracePeriodSeconds: 300
      volumes:
        - {name: certs, secret: {secretName: envoy-rate-limit}}
        - {name: statsd-exporter-config, configMap: {name: statsd-exporter-config}}
      containers:
        - name: envoy-ratelimit
          command: [/bin/ratelimit]
          ports: [{name: grpc, containerPort: 8081}, {name: metrics, containerPort: 19001}]
          startupProbe: &probe {httpGet: {path: /healthcheck, port: 8080, scheme: HTTP}}
          readinessProbe: *probe
          livenessProbe: *probe
          volumeMounts:
            - {name: certs, mountPath: /certs, readOnly: true}
            - {name: statsd-exporter-config, mountPath: /etc/statsd-exporter, readOnly: true}
          securityContext:
            runAsUser: 65534
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          env:
            - {name: CONFIG_TYPE, value: GRPC_XDS_SOTW}
            - {name: CONFIG_GRPC_XDS_SERVER_URL, value: "envoy-gateway:18001"}
            - {name: CONFIG_GRPC_XDS_NODE_ID, value: envoy-ratelimit}
            - {name: CONFIG_GRPC_XDS_SERVER_USE_TLS, value: "true"}
            - {name: CONFIG_GRPC_XDS_SERVER_TLS_CACERT, value: /certs/ca.crt}
            - {name: CONFIG_GRPC_XDS_CLIENT_TLS_CERT, value: /certs/tls.crt}
            - {name: CONFIG_GRPC_XDS_CLIENT_TLS_KEY, value: /certs/tls.key}
            - {name: FORCE_START_WITHOUT_INITIAL_CONFIG, value: "true"}
            - {name: GRPC_SERVER_USE_TLS, value: "true"}
            - {name: GRPC_SERVER_TLS_CERT, value: /certs/tls.crt}
            - {name: GRPC_SERVER_TLS_KEY, value: /certs/tls.key}
            - {name: USE_PROMETHEUS, value: "true"}
            - {name: PROMETHEUS_ADDR, value: ":19001"}
