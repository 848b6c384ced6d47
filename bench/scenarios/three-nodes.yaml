about: Each limiter as it runs in production, with one check in each call. Sluice, Gubernator and envoyproxy/ratelimit have three instances, and Redis has a replica. Calls go to any instance, so Sluice forwards two thirds of them.
pairs: 10
all: {conns: 6, nodes: 3}
contenders:
  - {name: sluice}
  - {name: sluice-for-envoy, via: ratelimit}
  - {name: sluice-go-client, via: client}
  - {name: sluice-auth, via: http}
  - {name: echo, target: echo, nodes: 1}
  - {name: gubernator, target: gubernator, via: gubernator}
  - {name: ratelimit, target: ratelimit, via: ratelimit}
  - {name: redis_rate, target: redis, via: redis_rate}
figures:
  - {what: CPU of all nodes in µs, measure: cpu, of: sluice}
  - {what: against one echo's, measure: cpu, of: sluice, to: echo, at_most: 2}
  - {what: against Gubernator, measure: cpu, of: sluice, to: gubernator}
  - {what: "against envoyproxy/ratelimit and Redis, both called as Envoy calls them", measure: cpu, of: sluice-for-envoy, to: ratelimit}
  - {what: against the Redis servers of redis_rate, measure: cpu, of: sluice, to: redis_rate}
  - {what: "the same with Sluice's Go client, as redis_rate is a Go library too", measure: cpu, of: sluice-go-client, to: redis_rate}
  - {what: "/v1/auth: CPU of all nodes in µs", measure: cpu, of: sluice-auth}
  - {what: "/v1/auth: against one echo's", measure: cpu, of: sluice-auth, to: echo}
