about: A larger cluster, with a Go client that is connected but makes no calls after the warm-up.
pairs: 5
for: 3s
rest: 15s
alone: true
contenders:
  - {name: sluice, nodes: 12, via: client, keys: 20_000, idle: true, open: {rate: 100, poisson: true}}
figures:
  - {what: CPU of all nodes in millicores, measure: millicores, of: sluice}
  - {what: CPU of one node in % of a core, measure: idle, of: sluice}
