# Skylark Weather's price page:
#
#   Starter: 5 calls a second and 12 calls a day. The headers X-Calls-Limit and X-Calls-Used show the day.
#   Growth:  50 calls a second, and bulk requests. Each location in a bulk request counts as a call.
#   Every error has a numeric code: see gateway.yaml.
tiers:
  starter:
    windows: [{limit: 5, per: 1s}, {limit: 12, per: calendar_day}]
  growth:
    windows: [{limit: 50, per: 1s}]

require_known_keys: true
keys:
  - {sha256: 0c43d576f667c5d59c01c8af985aef0e27fd32b0e053ed2cbb27ded7987bac6d, tier: starter} # sw_example_starter
  - {sha256: 0dc1467a1ce887ce7fa4703b1e7869cf4eb4ac1a31839e1f28f0d4d58401f226, tier: growth} # sw_example_growth
  - {sha256: 06dab537c4ff0d20ad7514a077eab196567710e634c32a4e0a951ead9d8ae50f, tier: growth, status: suspended} # sw_example_unpaid
