# Mapwright's price page:
#
#   Free: 30 geocoding requests and 10 routes a minute, and at most 50 requests a minute in all
#   Pro:  120 geocoding requests and 60 routes a minute, and at most 300 requests a minute in all
#   Without a key: 5 map tiles a minute for each IP address
tiers:
  free:
    windows: [{limit: 50, per: 1m}]
    meters:
      geocoding: [{limit: 30, per: 1m}]
      directions: [{limit: 10, per: 1m}]
  pro:
    windows: [{limit: 300, per: 1m}]
    meters:
      geocoding: [{limit: 120, per: 1m}]
      directions: [{limit: 60, per: 1m}]
  # IP addresses are not listed under keys, so their tier needs any_key.
  visitors:
    any_key: true
    windows: [{limit: 5, per: 1m}]

require_known_keys: true
keys:
  - {sha256: 1e45dc7759ed39d30e1e614c89355faef98dbf05ba861571e7b7bd5910575ad3, tier: free} # mw_example_free
  - {sha256: b50eb064d9e00f5a04bd7686145b9d55958625126a71f578eec80b55417d3e07, tier: pro} # mw_example_pro
