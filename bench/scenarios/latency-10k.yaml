about: An open loop of 10,000 checks a second. With one gRPC call for each check, three nodes and the caller nearly saturate two slow cores.
pairs: 6
for: 2s
all: {open: {rate: 10000}, conns: 6}
contenders:
  - {name: three-nodes-go-client, nodes: 3, via: client}
  - {name: one-node, nodes: 1}
  - {name: three-nodes, nodes: 3}
figures:
  - {what: "three nodes and the Go client: median, ms", measure: p50, of: three-nodes-go-client}
  - {what: "three nodes and the Go client: 99th percentile, ms", measure: p99, of: three-nodes-go-client}
  - {what: "three nodes: median, ms", measure: p50, of: three-nodes}
  - {what: "three nodes: 99th percentile, ms", measure: p99, of: three-nodes}
