# sluice gateway behind an ingress controller, in front of a model provider. It calls the nodes with a client
# certificate, and its network access is restricted.
tls:
  gateways: {clientCA: gateways-ca, allow: [spiffe://example.org/gateway]}
  certManager: {enabled: true, issuer: {name: nodes}}
policy:
  document:
    default_tier: free
    tiers:
      free: {windows: [{limit: 10, per: 1m}]}
      pro: {windows: [{limit: 60, per: 1m}]}
    require_known_keys: true
    keys: [{sha256: b2817799acd7f3337c32f967a7c4ca32a767c94190298bace3e0447120385c09, tier: pro}]
networkPolicy:
  gateways: []
  operators: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
serviceMonitor: {enabled: true, caSecret: sluice-tls}
gateway:
  enabled: true
  upstream: https://models.internal
  upstreamCA: internal-ca
  upstreamKey: {name: provider-key}
  nodes: {clientSecret: gateway-client-tls}
  config:
    trusted_proxies: [10.244.0.0/16]
  extraArgs: [--access-log=-]
  networkPolicy:
    clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress-nginx}}}]
    egress: [{ports: [{port: 443, protocol: TCP}]}]
  nodeSelector: {kubernetes.io/os: linux}
