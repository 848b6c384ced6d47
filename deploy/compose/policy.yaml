# Each API key may send 5 requests in any minute. docs/limits.md explains what else a policy can say.
tiers:
  free:
    windows: [{limit: 5, per: 1m}]
