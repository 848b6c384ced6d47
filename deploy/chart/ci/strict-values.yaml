# A hardened cluster with certificates from cert-manager, tokens, and limits that stay enforced in a
# network split.
replicas: 5
image: {repository: sluice, digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef", pullSecrets: [pull]}
config: {minMembers: 3, whenLost: closed, httpIetfHeaders: true, envoyRateLimit: false, envoyAuthz: false, traceEndpoint: "https://collector.observability.svc:4317"}
tls:
  gateways: {secret: "", clientCA: gateways-ca, allow: ["*.gateways.internal", "spiffe://example.org/gateway"]}
  admin: {secret: "", clientCA: operators-ca, allow: [prometheus.monitoring.svc]}
  certManager: {enabled: true, issuer: {name: nodes, kind: ClusterIssuer}, extraNames: [limiter.example.com]}
secrets:
  gossipKey: {mode: require}
  httpTokens: {name: sluice-http-tokens}
  adminTokens: {name: sluice-admin-tokens}
networkPolicy:
  gateways: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: gateways}}, podSelector: {matchLabels: {app: gateway}}}]
  operators: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  extraEgress:
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: observability}}}]
      ports: [{port: 4317, protocol: TCP}]
serviceMonitor: {enabled: true, labels: {release: prometheus}, caSecret: nodes-ca, token: {name: prometheus-token}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
