about: An open loop at half of what the node can answer.
for: 2s
all: {open: {times: 0.5, of: sluice}}
contenders:
  - {name: sluice}
  - {name: echo, target: echo}
figures:
  - {what: slowest of a hundred against the echo's, measure: p99, of: sluice, to: echo, at_most: 1.3}
  - {what: the same in ms, measure: p99, of: sluice}
