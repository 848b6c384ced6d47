about: Nodes that nobody asks.
pairs: 4
for: 2s
all: {via: none}
contenders:
  - {name: three, nodes: 3}
  - {name: twenty-four, nodes: 24}
figures:
  - {what: "CPU of a node in a cluster of 24, against one of 3", measure: idle, of: twenty-four, to: three}
