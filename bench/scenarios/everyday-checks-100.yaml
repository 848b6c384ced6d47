about: Three nodes, and each other limiter, get 100 checks a second at random times. Sluice is called with the Go client, and with one gRPC call for each check.
pairs: 6
for: 3s
rest: 12s
all: {nodes: 3, conns: 6, keys: 20_000, open: {rate: 100, poisson: true}}
contenders:
  - {name: sluice, via: client}
  - {name: sluice-single-calls}
  - {name: redis_rate, target: redis, via: redis_rate}
  - {name: gubernator, target: gubernator, via: gubernator}
  - {name: ratelimit, target: ratelimit, via: ratelimit, env: [REDIS_PIPELINE_WINDOW=0, REDIS_PIPELINE_LIMIT=0]}
figures:
  - {what: CPU of all nodes in millicores, measure: millicores, of: sluice}
  - {what: against the Redis servers of redis_rate, measure: millicores, of: sluice, to: redis_rate}
  - {what: against Gubernator, measure: millicores, of: sluice, to: gubernator}
  - {what: against envoyproxy/ratelimit and Redis, measure: millicores, of: sluice, to: ratelimit}
  - {what: CPU for a check in µs, measure: cpu, of: sluice}
  - {what: "median, ms", measure: p50, of: sluice}
  - {what: "99th percentile, ms", measure: p99, of: sluice}
