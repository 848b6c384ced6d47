about: Three nodes and the Go client, which asks the node that decides. The CPU of the copies counts.
pairs: 6
all: {via: client, nodes: 3, workers: 8, batch: 1000}
contenders:
  - {name: checks, workers: 1024, batch: 1}
  - {name: batches}
  - {name: one-node, nodes: 1}
  - {name: echo, target: echo, via: call, nodes: 1, workers: 64, batch: 1}
figures:
  - {what: "1,024 goroutines: µs a decision", measure: cpu, of: checks}
  - {what: "the same against one call to the echo server", measure: cpu, of: checks, to: echo, at_most: 0.118}
  - {what: "batches of 1,000: µs a decision", measure: cpu, of: batches}
  - {what: "the same against one call to the echo server", measure: cpu, of: batches, to: echo, at_most: 0.078}
  - {what: "CPU with copies against one node, batches", measure: cpu, of: batches, to: one-node, at_most: 2.2}
