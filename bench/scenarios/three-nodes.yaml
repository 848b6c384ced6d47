about: Three nodes, one check to a call, to any node. Two thirds of the calls are passed on.
pairs: 6
all: {conns: 6}
contenders:
  - {name: sluice, nodes: 3}
  - {name: echo, target: echo}
  - {name: gubernator, target: gubernator, via: gubernator, nodes: 3}
figures:
  - {what: CPU of all nodes in µs, measure: cpu, of: sluice}
  - {what: against one echo's, measure: cpu, of: sluice, to: echo, at_most: 2}
  - {what: "Gubernator's three nodes, the same", measure: cpu, of: gubernator, to: echo}
