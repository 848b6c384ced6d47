# Each API key may send 5 requests in any 60-second period. docs/policy.md explains all policy
# settings.
tiers:
  free:
    windows: [{limit: 5, per: 1m}]
