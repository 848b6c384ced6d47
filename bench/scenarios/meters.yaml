about: Checks that take two meters besides, one to a call and 1,000 to a call, one node.
order: 16
load: {via: call, workers: 64, conns: 4, keys: 1_000_000}
contenders:
  - {name: single, target: sluice}
  - {name: single-meters, target: sluice, load: {tier: metered}}
  - {name: batch, target: sluice, load: {batch: 1000, workers: 8}}
  - {name: batch-meters, target: sluice, load: {batch: 1000, workers: 8, tier: metered}}
compare:
  - {what: a call with two meters against one without, measure: cpu, of: single-meters, to: single, at_most: 1.1}
  - {what: "the same in a batch, where two thirds of three checks are the bar", measure: cpu, of: batch-meters, to: batch, at_most: 2}
