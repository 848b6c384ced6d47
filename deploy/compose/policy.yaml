# Each API key may send 5 requests in any 60-second period, and 1,000 in a month. docs/policy.md
# explains all policy settings.
default_tier: free
tiers:
  free:
    windows: [{limit: 5, per: 1m}, {limit: 1000, per: calendar_month}]
