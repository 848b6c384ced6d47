tiers:
  sliding:
    windows: [{limit: 1000, per: 1h}, {limit: 5000, per: 30d}]
    concurrent: 10
    meters: {tokens: [{limit: 10000, per: 1h}]}
default_tier: sliding
organizations:
  snapshot-org: {tier: sliding}
  log-org: {tier: sliding}
  suspended: {tier: sliding}
keys:
  - {sha256: "397e6b9e9535644277afcd4c7a5e928e8902c2ff98d847d28c7a36ebfce7c362", organization: suspended}
