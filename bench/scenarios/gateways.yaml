about: The ways by which gateways ask one node, each beside a server that answers the same request and does nothing.
contenders:
  - {name: check}
  - {name: ratelimit-service, via: ratelimit}
  - {name: ratelimit, target: ratelimit, via: ratelimit}
  - {name: ext_authz, via: ext_authz}
  - {name: echo, target: echo, via: ext_authz}
  - {name: auth, via: http}
  - {name: web, target: web, via: http}
  - {name: web-headers, target: web-headers, via: http}
figures:
  - {what: "Envoy's rate limit service, one descriptor: server CPU against one check to a call", measure: cpu, of: ratelimit-service, to: check, at_most: 1.25}
  - {what: the same against envoyproxy/ratelimit and Redis, measure: cpu, of: ratelimit-service, to: ratelimit, at_most: 0.2}
  - {what: "ext_authz: server CPU against an empty one", measure: cpu, of: ext_authz, to: echo, at_most: 1.3}
  - {what: "/v1/auth: server CPU against an empty handler of net/http", measure: cpu, of: auth, to: web, at_most: 1.4}
  - {what: against one that sets the same headers, measure: cpu, of: auth, to: web-headers}
