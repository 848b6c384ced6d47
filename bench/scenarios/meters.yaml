about: Checks that also take two meters, one to a call and 1,000 to a call, one node.
pairs: 6
all: {keys: 1_000_000}
contenders:
  - {name: single}
  - {name: single-meters, tier: metered}
  - {name: batch, batch: 1000, workers: 8}
  - {name: batch-meters, batch: 1000, workers: 8, tier: metered}
figures:
  - {what: a call with two meters against one without, measure: cpu, of: single-meters, to: single}
  - {what: the same in a batch, measure: cpu, of: batch-meters, to: batch}
