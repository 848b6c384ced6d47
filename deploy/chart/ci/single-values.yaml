# A minimal setup with one node, for development.
replicas: 1
fullnameOverride: limiter
config: {bootstrapAfter: 1s, logFormat: text, logLevel: debug, maxKeys: 100000, http: false}
secrets: {gossipKey: {name: "", key: keys}}
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {cpu: 1, memory: 256Mi}
drainDelaySeconds: 0
minReadySeconds: 0
podDisruptionBudget: {enabled: false}
networkPolicy: {enabled: false}
spread: {hosts: ScheduleAnyway, zones: ScheduleAnyway}
policy:
  document:
    tiers: {only: {windows: [{limit: 5, per: 10s}, {limit: 1000000000, per: 1h}]}}
    envoy:
      charges: [{domain: llm, rule: user.tokens}]
      together: true
      merge_domains: true
      api_key_budgets: true
      headers: {limit: RateLimit-Limit, remaining: RateLimit-Remaining, reset: RateLimit-Reset}
persistence: {enabled: true, size: 10Gi, storageClass: fast}
