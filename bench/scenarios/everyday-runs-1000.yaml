about: Three nodes and the Redis semaphore of leases.yaml get 1,000 runs a second at random times. A run is an acquire and a release, and counts as one decision. Sluice's Acquire waits for its replica, and Redis doesn't.
pairs: 6
for: 3s
rest: 12s
all: {nodes: 3, conns: 6, keys: 20_000, open: {rate: 1000, poisson: true}}
contenders:
  - {name: sluice, via: client_run}
  - {name: redis-semaphore, target: redis, via: redis_run}
figures:
  - {what: CPU of all nodes in millicores, measure: millicores, of: sluice}
  - {what: against the Redis semaphore, measure: millicores, of: sluice, to: redis-semaphore}
  - {what: CPU for a run in µs, measure: cpu, of: sluice}
  - {what: "median, ms", measure: p50, of: sluice}
  - {what: "99th percentile, ms", measure: p99, of: sluice}
