about: Memory of three nodes, copies included, and of one. The load is short, so that on both sides the hits fit into a key's record.
pairs: 2
for: 500ms
warm_up: 200ms
all: {via: client, workers: 8, batch: 1000, keys: 1_000_000}
contenders:
  - {name: three-nodes, nodes: 3}
  - {name: one-node}
  - {name: three-nodes-10m, nodes: 3, keys: 10_000_000}
  - {name: one-node-10m, keys: 10_000_000}
figures:
  - {what: "three nodes against one, a million keys", measure: resident, of: three-nodes, to: one-node, at_most: 2.2}
  - {what: the same with ten million, measure: resident, of: three-nodes-10m, to: one-node-10m, at_most: 2.2}
