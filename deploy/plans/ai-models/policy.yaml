# Lumen's price page:
#
#   lumen-large: 5 requests and 2,000 tokens a minute. A token costs 10 credits.
#   lumen-small, all versions together: 20 requests and 10,000 tokens a minute. A token costs 1 credit.
#   All models together: 24 requests a minute, and 50,000 credits a month
tiers:
  starter:
    windows: [{limit: 24, per: 1m}]
    meters:
      credits: [{limit: 50000, per: calendar_month}]
      large-requests: [{limit: 5, per: 1m}]
      large-tokens: [{limit: 2000, per: 1m}]
      small-requests: [{limit: 20, per: 1m}]
      small-tokens: [{limit: 10000, per: 1m}]

require_known_keys: true
keys:
  - {sha256: 8d7944e35cd418b94c236a1b2646c30c7e0534c7f4a70970a225e527afbe1af2, tier: starter} # lm_example_starter
