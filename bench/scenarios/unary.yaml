about: One check to a call, one node. The echo answers the same calls and does nothing.
contenders:
  - {name: sluice}
  - {name: echo, target: echo}
  - {name: echo-plain, target: echo-plain}
  - {name: gubernator, target: gubernator, via: gubernator}
  - {name: ratelimit, target: ratelimit, via: ratelimit}
  - {name: redis_rate, target: redis, via: redis_rate}
figures:
  - {what: server CPU in µs, measure: cpu, of: sluice}
  - {what: against the echo's, measure: cpu, of: sluice, to: echo, at_most: 1.2}
  - {what: "against an echo with grpc-go's own codec, connections and timers", measure: cpu, of: sluice, to: echo-plain}
  - {what: against Gubernator, measure: cpu, of: sluice, to: gubernator, at_most: 0.29}
  - {what: against envoyproxy/ratelimit and Redis, measure: cpu, of: sluice, to: ratelimit, at_most: 0.29}
  - {what: against the Redis of redis_rate, measure: cpu, of: sluice, to: redis_rate}
