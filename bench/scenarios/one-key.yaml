about: Three nodes, and all checks are for one key, so one leader decides them all.
pairs: 6
all: {nodes: 3, keys: 1, tier: unlimited}
contenders:
  - {name: client, via: client, workers: 1024}
  - {name: calls, conns: 6}
figures:
  - {what: "Go client: decisions a second", measure: rate, of: client}
  - {what: "single gRPC calls to any node: decisions a second", measure: rate, of: calls}
