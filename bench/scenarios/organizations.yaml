about: Looked-up keys that have only their organization's limits, compared with looked-up keys that have no organization. An organization has four keys on average, all lookups are cached, and the Go client has checked each key once. Calls are spread over three nodes. CPU is that of all nodes, plus the gateway if there is one.
pairs: 12
all: {nodes: 3, conns: 6, workers: 60, keys: 20_000}
contenders:
  - {name: auth, via: http, lookup: key}
  - {name: auth-organization, via: http, lookup: organization}
  - {name: auth-both, via: http, lookup: both}
  - {name: grpc, lookup: key}
  - {name: grpc-organization, lookup: organization}
  - {name: gateway, target: gateway, measure_nodes: true, via: http, lookup: key}
  - {name: gateway-organization, target: gateway, measure_nodes: true, via: http, lookup: organization}
  - {name: go-client, via: client, lookup: key}
  - {name: go-client-organization, via: client, lookup: organization}
figures:
  - {what: "/v1/auth: CPU for a key with only its organization's limits, relative to a key without an organization", measure: cpu, of: auth-organization, to: auth, at_most: 1.1}
  - {what: the same through plain gRPC, measure: cpu, of: grpc-organization, to: grpc, at_most: 1.1}
  - {what: the same through sluice gateway, measure: cpu, of: gateway-organization, to: gateway, at_most: 1.1}
  - {what: the same through the Go client, measure: cpu, of: go-client-organization, to: go-client, at_most: 1.2}
  - {what: "/v1/auth: CPU for a key with its own limits in an organization, relative to a key without an organization", measure: cpu, of: auth-both, to: auth}
