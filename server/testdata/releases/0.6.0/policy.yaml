tiers:
  sliding:
    windows: [{limit: 1000, per: 1h}, {limit: 5000, per: 30d}]
    concurrent: 10
    meters: {tokens: [{limit: 10000, per: 1h}]}
  calendar:
    windows: [{limit: 1000, per: calendar_day}, {limit: 5000, per: calendar_month}]
    concurrent: 10
    meters: {tokens: [{limit: 10000, per: calendar_month}]}
  bucket: {windows: [{limit: 1, per: 1h, burst: 100}], concurrent: none, meters: {tokens: unlimited}}
  fixed: {windows: [{limit: 100, per: 12h, fixed: true}], concurrent: none, meters: {tokens: unlimited}}
  zoned: {time_zone: Asia/Tokyo, windows: [{limit: 100, per: calendar_day}], concurrent: none, meters: {tokens: unlimited}}
default_tier: sliding
organizations:
  snapshot-org: {tier: sliding}
  log-org: {tier: sliding}
  suspended: {tier: sliding}
keys:
  - {sha256: "397e6b9e9535644277afcd4c7a5e928e8902c2ff98d847d28c7a36ebfce7c362", organization: suspended}
  - {sha256: "42814b6e1f02731836d322d3c02befd04ac5ed4b4686eeff6b1e855e3c0716aa", tier: calendar, renews_on: 15}
  - {sha256: "4d51ee14bb2bb54a1ff15e7449da38a75c2210b1c9146cc4b6bccd339323cf90", tier: calendar, renews_on: 15}
key_lookup: {url: "http://$application/keys", prefixes: [looked-up-]}
