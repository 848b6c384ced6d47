# Limits for Envoy in the format of envoyproxy/ratelimit. A node goes by them with
#
#   sluice serve --envoy-config ratelimit.yaml
#
# The domain and the keys are those that Envoy's configuration names: see envoy.yaml.
domain: shop
descriptors:
  # Each client's address may send 100 requests a minute.
  - key: remote_address
    rate_limit: {unit: minute, requests_per_unit: 100}

  # Each path below /api/reports/ may be asked for twice a minute by all clients together, whatever the query.
  - key: path
    value: /api/reports/*
    rate_limit: {unit: minute, requests_per_unit: 2}
