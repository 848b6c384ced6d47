# Chatterbox's price page:
#
#   Each app: 100 requests a minute, but at most 30 to any one endpoint
#   Each of an app's users: 10 messages a minute
#   The sandbox accepts 20 requests a minute from all apps together.
tiers:
  app:
    windows: [{limit: 100, per: 1m}]
  endpoint:
    any_key: true
    windows: [{limit: 30, per: 1m}]
  user:
    any_key: true
    windows: [{limit: 10, per: 1m}]
  sandbox:
    any_key: true
    windows: [{limit: 20, per: 1m}]

require_known_keys: true
keys:
  - {sha256: 1b8eeb549e450c7f1a129d7cdf66c07e2f95b68bb8d4abbe24790a05d2b6b2f5, tier: app} # cb_example_1
  - {sha256: 4ae467efbf4199e3abb906ba3f6fdd345319457230b2e54928447849bc9a5af8, tier: app} # cb_example_2
