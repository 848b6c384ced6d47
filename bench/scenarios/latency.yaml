about: An open loop of 1,000 single checks a second, a rate that saturates none of the limiters on two slow cores. The limiters run as in three-nodes.yaml, except that envoyproxy/ratelimit has no pipelining, which would delay each call. Acquire is measured alone, and its leases expire after a second.
pairs: 6
for: 2s
all: {open: {rate: 1000}, conns: 6, nodes: 3}
contenders:
  - {name: sluice}
  - {name: sluice-one-node, nodes: 1}
  - {name: sluice-for-envoy, via: ratelimit}
  - {name: sluice-acquire, via: acquire}
  - {name: sluice-auth, via: http}
  - {name: echo, target: echo, nodes: 1}
  - {name: ratelimit, target: ratelimit, via: ratelimit, env: [REDIS_PIPELINE_WINDOW=0, REDIS_PIPELINE_LIMIT=0]}
  - {name: gubernator, target: gubernator, via: gubernator}
  - {name: redis_rate, target: redis, via: redis_rate}
figures:
  - {what: "half of the checks, ms", measure: p50, of: sluice}
  - {what: "slowest of a hundred, ms", measure: p99, of: sluice}
  - {what: "Acquire: median, ms", measure: p50, of: sluice-acquire}
  - {what: "Acquire: 99th percentile, ms", measure: p99, of: sluice-acquire}
  - {what: "/v1/auth: median, ms", measure: p50, of: sluice-auth}
  - {what: "/v1/auth: 99th percentile, ms", measure: p99, of: sluice-auth}
  - {what: half of the checks against envoyproxy/ratelimit and Redis, measure: p50, of: sluice-for-envoy, to: ratelimit}
  - {what: "slowest of a hundred, the same", measure: p99, of: sluice-for-envoy, to: ratelimit}
  - {what: half of the checks against Gubernator, measure: p50, of: sluice, to: gubernator}
  - {what: "slowest of a hundred, the same", measure: p99, of: sluice, to: gubernator}
  - {what: half of the checks against redis_rate, measure: p50, of: sluice, to: redis_rate}
  - {what: "slowest of a hundred, the same", measure: p99, of: sluice, to: redis_rate}
