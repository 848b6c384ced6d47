# The configuration of a Sluice gateway:
#
#     sluice gateway --upstream http://127.0.0.1:9000 --config gateway.yaml
#
# Each value here is what a gateway does without a file, but for `policy` and
# `routes`: there are none by default. The file is strict: an unknown field or a value
# out of range is an error with its line. See gateway.md.

# The node: host:port of its port for gateways, or a target that grpc knows, as
# dns:///sluice:7070. Not a URL. Several nodes of one cluster are a list, as
#     limiter: [sluice-0:7070, sluice-1:7070]
limiter: 127.0.0.1:7070

# What happens to a request that no node decides in time: closed rejects it with 503,
# and open lets it pass. With open, you can limit how many pass each second, as in
#     allowance: {per_key: 10, total: 1000}
# These are also the numbers for a field that you leave out. The other requests get 503.
# A key may send twice its number in a burst. The timeout is extended, up to 1 s, while
# the gateway itself is too busy to read the nodes' responses.
fail: closed
timeout: 50ms

# If the policy has a key_lookup: how long a request waits for the lookup of a new key.
# Then it gets 503, even with fail: open. See "Looked-up keys" in gateway.md.
lookup_timeout: 1s

# The emergency switch. Within 2 s of adding the line
#     limiting: off
# no request is counted or limited, and no node is called. Remove the line to switch back.
# Keys, tiers, models and max_body are still checked. See "First aid" in troubleshooting.md.

# The node's own policy file, by a path from this file's folder: it tells the gateway
# the tier of each key.
policy: policy.yaml

# What API keys begin with. With [] any token is a key: see "Keys" in gateway.md first.
key_prefixes: [sk_live_]

# Requests without a key count for their client's address, under this tier: pro for
# its 60 a minute. Better is a tier of their own, in the policy of node and gateway,
# or limits such as "=60/1m".
anonymous: {tier: pro}

# Networks of proxies in front of the gateway, whose word about the client is believed, as
#     trusted_proxies: [10.0.0.0/8, "fd00::/8"]
trusted_proxies: []

# Pages that call the API from a browser, as
#     cors: {origins: ["https://app.example"]}
# lets their preflights pass without a key. Without it, all pages can read refusals.

# Own words for errors, by the contract's codes, as
#     refusals:
#       rate_limit_exceeded: {message: "Too many requests. Larger plans: https://example.com/plans"}
# In place of message, body gives the whole body, and type its media type.

# A file with the key that the upstream gets in place of the client's, as
#     upstream_key_file: provider.key
# Set require_known_keys or key_lookup in the policy too, or anybody can use that key.
# It goes into the header that the client used, unless you name the one that the upstream reads:
#     upstream_key_header: Authorization

# A proxy through which the gateway reaches the upstream, as
#     upstream_proxy: http://proxy.internal:3128
# The word environment selects HTTPS_PROXY or HTTP_PROXY, which are otherwise ignored.

# How long a whole answer may take, upload included. Then the client gets 408, or its
# stream is cut off. WebSockets have no limit.
sync_ceiling: 300s

# Limits on the memory that all clients together can hold. The defaults are
#     memory: {prompts: 256MiB, connections: 512MiB}
# See "Memory" in gateway.md.

# Prices for routes with usage, as
#     models:
#       large: {input: 10, cached_input: 1, output: 40, tiers: [pro]}
#       small-*: {input: 0.1, output: 0.4}
# Their meter then counts weighted tokens, and other models are rejected. See "Model prices" in ai.md.

# What is special. All else needs a key, is open to every tier and is no run. A
# pattern is that of Go's net/http.ServeMux; where several match, the most specific
# counts.
routes:
  # A run: it holds one of the key's concurrent slots while it is served.
  - {pattern: POST /excel/generate, run: true}
  # Needs no key, and takes nothing from a limit: for the probes of a load balancer.
  - {pattern: GET /health, public: true, unlimited: true}
  # The gateway itself shows callers what is left of their limits:
  #     - {pattern: GET /v1/usage, show: usage}
  # Only for these tiers. It needs keys or key_lookup in the policy, else every key
  # would be of the default tier:
  #     - {pattern: POST /templates, tiers: [enterprise]}
