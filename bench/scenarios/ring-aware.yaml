about: Three nodes and the Go client, which asks the node that decides. The CPU of the copies counts.
pairs: 6
all: {via: client, nodes: 3, workers: 8, batch: 1000}
contenders:
  - {name: checks, workers: 1024, batch: 1}
  - {name: batches}
  - {name: one-node, nodes: 1}
figures:
  - {what: "1,024 goroutines: µs a decision", measure: cpu, of: checks, at_most: 1.8}
  - {what: "the same in batches of 1,000", measure: cpu, of: batches, at_most: 1.2}
  - {what: "CPU with copies against one node, batches", measure: cpu, of: batches, to: one-node, at_most: 2.2}
