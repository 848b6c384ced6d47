# Sample configuration for sluice gateway. Start the gateway with:
#
#     sluice gateway --upstream http://127.0.0.1:9000 --config gateway.yaml
#
# The values in this file are the defaults, except for `policy` and `routes`.
# The gateway rejects a file that has an unknown field or an invalid value, and
# reports the line number. A running gateway ignores an empty file, so write {}
# to return to the defaults. See sluice-gateway.md for more about each setting.

# The gRPC address of the nodes. Write host:port, or a gRPC target such as
# dns:///sluice:7070. Don't write an http:// URL. You can also list several nodes:
#     limiter: [sluice-0:7070, sluice-1:7070]
limiter: 127.0.0.1:7070

# With `true`, the gateway connects only to `limiter`, and not to the other nodes of
# that cluster. Use it if all calls must pass through a proxy.
target_only: false

# What happens to a request when no node makes a decision in time.
# With `closed`, the request gets 503. With `open`, the request passes.
#
# If you fail open, you can cap how many requests pass each second:
#     allowance: {per_key: 10, total: 1000}
# If you omit per_key or total, it gets the value shown here. A key can send a burst
# of twice its rate. Requests beyond the allowance get 503. Keys that have only their
# organization's limits share one per_key allowance.
fail: closed

# How long a request waits for a decision. Without this setting it waits for 50 ms,
# and with `fail: closed` for up to 1 s if the cluster is slow but alive. When the
# gateway itself is too busy to read the nodes' responses, it extends any timeout to
# at most 1 s.
# timeout: 300ms

# How long a request waits for your application to look up a new key. After this
# time, the request gets 503, even with `fail: open`. This setting applies only if
# the policy has a key_lookup. See "Lookup timeouts" in customers.md.
lookup_timeout: 1s

# To switch off all rate limits in an emergency, add this line:
#     limiting: off
# Within 2 s, the gateway stops counting requests. It still checks keys, tiers, models
# and max_body. It calls the nodes only to check keys, and only if it has no `policy`.
# Remove the line to switch limits back on.
# See "First aid" in troubleshooting.md.

# The policy file, from which the gateway reads each key's tier. Use the same policy
# as the nodes. The path is relative to the folder of this file.
policy: policy.yaml

# Where clients send their API key. The default is the first two entries of this example:
#     key_from: [bearer, {header: X-Api-Key}, basic, {scheme: Token}, {query: api_key}]
# A key can also be in a route's variable, {path: key}, or in a form, {body: api_key}.
# See "API keys" in sluice-gateway.md.

# The prefixes that your API keys begin with. By default, a key can begin with anything,
# unless the policy has key_lookup.prefixes. Without a policy, the default is this example:
#     key_prefixes: [sk_live_]

# Requests without a key are counted by the client's IP address, with the limits of
# this tier. The default is the policy's default tier. If there is none, each address
# gets 60 requests a minute. These requests still get 401 unless their route is public.
#
# We recommend a separate tier for addresses. Add that tier to the policy of both the
# nodes and the gateway. If the policy has call_limits, you can write limits such as
# "=60/1m" instead of a tier's name. For example:
#     anonymous: {tier: visitors}

# The networks of proxies that are trusted to set X-Forwarded-For and similar headers.
# The client's address is the rightmost one in that header that is not a trusted proxy.
# List the load balancer in front of the gateway, for example:
#     trusted_proxies: [10.0.0.0/8, "fd00::/8"]
trusted_proxies: []

# CORS: the origins of web pages that may call your API from a browser.
#     cors: {origins: ["https://app.example"]}
# Preflight requests from these origins don't need a key. Without this setting, scripts
# on any origin can read the gateway's errors, but preflights need a public route or a
# key in their query.

# Your own headers, and your own statuses and bodies for the gateway's errors. See responses.md:
#     responses:
#       - headers: {Requests-Left: "${remaining}"}
#       - when: {reason: rate_limited}
#         status: 402
#         body: '{"error": "You have used all ${limit} requests"}'
# To change only the text of an error, name its code from contract.md in `refusals`:
#     refusals:
#       rate_limit_exceeded: {message: "Too many requests. Larger plans: https://example.com/plans"}

# Clients get the upstream's own error responses, except for the bodies of 5xx responses,
# which may contain secrets. That is:
#     errors: replace_5xx
# With `pass`, they get those bodies too. With `replace`, they get all errors in Sluice's
# format, which is the default if this file has no `policy`.

# A file with an API key that the upstream receives instead of the client's key:
#     upstream_key_file: provider.key
# Only customers get it: the keys that the policy lists or looks up. Other keys get 401.
#
# The gateway sends your key in the same header that the client used. If the upstream
# reads only one particular header, name that header:
#     upstream_key_header: Authorization

# A forward proxy for connections to the upstream:
#     upstream_proxy: http://USER:PASSWORD@proxy.internal:3128
# The scheme can be http, https or socks5. The user name and password are optional.
# Percent-encode any special characters in them. Calls to the nodes never use the proxy.
# The gateway ignores HTTPS_PROXY and HTTP_PROXY unless you write
# `upstream_proxy: environment`.

# The maximum duration of a request, including its upload and response. After this
# time, the gateway returns 408 or cuts off the stream. WebSockets have no time limit.
# On routes with `api`, the limit applies only to the wait for the response to begin
# (the status is then 504) and to each pause in the response.
sync_ceiling: 300s

# Caps on the memory that all clients together can occupy. The defaults are:
#     memory: {prompts: 256MiB, connections: 512MiB}
# See "Memory" in sluice-gateway.md.

# Lock a caller out after a denial, for as long as this meter of its tier is used up:
#     on_denial: {lockout: 1}

# Give these meters back unless the response has one of these statuses:
#     charge: {meters: [calls], statuses: [2xx, 404]}

# Prices of AI models, for routes that have `usage`:
#     models:
#       large: {input: 10, cached_input: 1, output: 40, tiers: [pro]}
#       small-*: {input: 0.1, output: 0.4}
# The gateway multiplies each token by its price before counting it. Requests for
# unlisted models are rejected, and so are surcharges without a price, such as
# service_tier: {priority: 2}. See "Model prices" in ai.md.

# Rules for particular paths. A request that matches no route needs a key, is open to
# every tier, and counts as one request. Patterns use the syntax of Go's
# net/http.ServeMux. If several patterns match, the most specific pattern wins, and
# inherits the fields that it omits from the others.
routes:
  # Each request holds one of the key's concurrency slots until its response ends.
  - {pattern: POST /excel/generate, run: true}
  # A health check for load balancers. It needs no key and is not counted.
  - {pattern: GET /health, public: true, unlimited: true}
  # Let customers see how much of their limits they have used:
  #     - {pattern: GET /v1/usage, show: usage}
  # Or show that in your own format:
  #     - {pattern: GET /v1/balance, respond: {body: '{"left": ${remaining}}'}}
  # Charge 5 for each item in ?port=a,b,c:
  #     - {pattern: GET /tides, cost: {query: port, count: items, times: 5}}
  # Count what your API reports in a response header:
  #     - {pattern: POST /translate, meters: {characters: {response_header: X-Characters}}}
  # Limit each item of each customer too, with the limits of the tier `item`:
  #     - {pattern: "PUT /items/{id}", also: [{tier: item, by: [customer, {path: id}]}]}
  # Restrict a route to certain tiers. The policy must have `keys` or `key_lookup`,
  # because otherwise every key has the default tier.
  #     - {pattern: POST /templates, tiers: [enterprise]}
