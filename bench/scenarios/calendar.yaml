about: Checks with a monthly quota, as a calendar window and as a meter of 30 days, one to a call and 1,000 to a call, one node.
pairs: 6
all: {keys: 1_000_000}
contenders:
  - {name: single-meter, tier: quota}
  - {name: single-calendar, tier: monthly}
  - {name: batch-meter, batch: 1000, workers: 8, tier: quota}
  - {name: batch-calendar, batch: 1000, workers: 8, tier: monthly}
figures:
  - {what: a call with a calendar window against one with a meter, measure: cpu, of: single-calendar, to: single-meter, at_most: 1}
  - {what: the same in a batch, measure: cpu, of: batch-calendar, to: batch-meter, at_most: 1}
