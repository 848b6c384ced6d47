# A cluster with your own certificates, policy, pod placement and flags.
replicas: 3
image: {tag: "1.2.3", pullPolicy: Always}
config: {minMembers: 2, whenFull: open, maxKeys: 20000000, label: staging}
policy: {existingConfigMap: limits, document: null, envoyConfigMap: ratelimit-config}
extraArgs: ["--http-ietf-headers=true"]
extraEnv:
  - {name: OTEL_RESOURCE_ATTRIBUTES, value: "deployment.environment=staging"}
  - {name: OTEL_EXPORTER_OTLP_HEADERS, valueFrom: {secretKeyRef: {name: collector, key: headers}}}
tls:
  gateways: {secret: gateways-tls}
  peer: {secret: nodes-tls, clientCA: nodes-ca, allow: [nodes.internal]}
  admin: {secret: admin-tls}
secrets: {grpcTokens: {name: sluice-grpc-tokens, key: list}}
resources:
  requests: {cpu: "4", memory: 3Gi}
  limits: {cpu: "4", memory: 4Gi}
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Equal, value: limiter, effect: NoSchedule}]
affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: disk, operator: Exists}]}}]}}
priorityClassName: system-cluster-critical
podAnnotations: {example.com/team: api}
podLabels: {team: api}
serviceAnnotations: {example.com/zone: a}
serviceMonitor: {enabled: true}
