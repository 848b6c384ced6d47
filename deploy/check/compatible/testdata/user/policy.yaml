# The policy of the node that the snippets call.
tiers:
  free:
    windows: [{limit: 10, per: 1h}]
    concurrent: 2
    meters: {calls: [{limit: 1, per: 1h}], lockout: [{limit: 1, per: 1h}]}
  large:
    windows: [{limit: 5000, per: 1h}]
    concurrent: 0
    meters: {calls: [{limit: 1000000000, per: 1s}], lockout: [{limit: 1000000000, per: 1s}]}
default_tier: free
organizations:
  org_17: {tier: large}
keys:
  - {sha256: 865c09a788d09b3d5c1c617582185f47a9fda310644d36c0f1dbc6ab5a8f5fba, tier: large} # sk_live_large
