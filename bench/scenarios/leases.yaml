about: A lease taken, renewed and released, one after the other. That counts as one decision.
pairs: 6
contenders:
  - {name: sluice, via: lease}
  - {name: echo, target: echo}
figures:
  - {what: server CPU against three empty calls, measure: cpu, of: sluice, to: echo, per: 3}
