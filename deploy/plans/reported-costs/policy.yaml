# Lingora's price page:
#
#   Free: 10 requests a minute and 5,000 characters a month
#   Team: 100 requests a minute, and we bill your characters
#   Each end user can send 3 requests a minute to each language. A used-up quota gives status 456.
#   A document counts as one request for each of its pages.
tiers:
  free:
    windows: [{limit: 10, per: 1m}]
    meters:
      characters: [{limit: 5000, per: calendar_month}]
  team:
    windows: [{limit: 100, per: 1m}]
    meters:
      characters: unlimited
  per-user:
    any_key: true
    windows: [{limit: 3, per: 1m}]

require_known_keys: true
keys:
  - {sha256: 4136a68fe9a22c2bfc4e835006e2043f61a467d1b3ab2d1687de2b785c2c2162, tier: free} # lg_example_free:fx
  - {sha256: 10fd0eb77bd91a8ff07a2bb622526096edc07450147f232a5114a0b9e5929822, tier: team} # lg_example_team
