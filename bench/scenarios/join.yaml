about: A third node joins two in the middle of each turn, under load, and takes its share of the keys.
pairs: 3
for: 4s
all: {nodes: 2, joins: true}
contenders:
  - {name: calls}
  - {name: client, via: client, workers: 256}
figures:
  - {what: "calls that fail, any node asked", measure: failed, of: calls, at_most: 0, always: true}
  - {what: the same with the Go client, measure: failed, of: client, at_most: 0, always: true}
  - {what: "the longest call in ms, any node asked", measure: longest, of: calls}
  - {what: the same with the Go client, measure: longest, of: client}
