# Tidewell's price page:
#
#   Harbor: 20 requests a minute and 100 credits a month, renewed on your billing day
#   Fleet:  200 requests a minute, and no limit on credits
#   A tide table costs 5 credits for each port. Forecasts for one port can be fetched twice a day.
#   The header Credits-Left shows your balance, and you get 402 when it runs out.
tiers:
  harbor:
    windows: [{limit: 20, per: 1m}]
    meters:
      credits: [{limit: 100, per: calendar_month}]
  fleet:
    windows: [{limit: 200, per: 1m}]
    meters:
      credits: unlimited
  per-port:
    any_key: true
    windows: [{limit: 2, per: 1d}]

require_known_keys: true
keys:
  - {sha256: 4c62326e922dcd04dc9095dd126fac625e09514a5054299a6ac4225bfb1c468c, tier: harbor, renews_on: 17} # tw_example_harbor
  - {sha256: 79993f8e0560c65a02fac72353ca12119551e0da3a075bf4fb806d5e32a54851, tier: fleet} # tw_example_fleet
