# Sample rate limit rules for Envoy, in the format of envoyproxy/ratelimit. To load them, run:
#
#   sluice serve --envoy-config ratelimit.yaml
#
# The domain and the descriptor keys must match your Envoy configuration. "Alternative 2" in
# envoy.yaml matches this file.
domain: shop
descriptors:
  # Each client IP address may send 100 requests a minute.
  - key: remote_address
    rate_limit: {unit: minute, requests_per_unit: 100}

  # Each path under /api/reports/ allows two requests a minute, shared by all clients. envoy.yaml sends
  # the path in lower case, with a slash at the end and without an extension or a query string.
  - key: path
    value: /api/reports/*
    rate_limit: {unit: minute, requests_per_unit: 2}
