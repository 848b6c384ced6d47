# Tickerly's price page:
#
#   Hobby:    20 requests a minute and 100 credits a month. Each IP address gets 30 requests a minute,
#             however many Hobby keys it uses.
#   Business: 200 requests a minute and 1,000 credits a month
#   A quote costs 1 credit, and a price history 5. Failed calls are free, except those for an unknown symbol (404).
tiers:
  hobby:
    windows: [{limit: 20, per: 1m}]
    meters:
      credits: [{limit: 100, per: calendar_month}]
  business:
    windows: [{limit: 200, per: 1m}]
    meters:
      credits: [{limit: 1000, per: calendar_month}]
  hobby-address:
    any_key: true
    windows: [{limit: 30, per: 1m}]

require_known_keys: true
keys:
  - {sha256: d14309bee2e91ecabca3989c5f0efb604720619102d833da53e7bea5d152b3f4, tier: hobby} # tk_example_hobby_1
  - {sha256: b9db0effbec49219988493858a95adac5dcec2d5e99ae692cc07b1977df539b1, tier: hobby} # tk_example_hobby_2
  - {sha256: 6ff5ee821312207227088f1a5e1caa41ef1be855d2dd0abf642d223ec893dd7d, tier: business} # tk_example_business
