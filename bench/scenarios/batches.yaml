about: 1,000 checks to a call, one node.
pairs: 6
for: 2s
all: {workers: 8, batch: 1000}
contenders:
  - {name: million, keys: 1_000_000}
  - {name: ten-million, keys: 10_000_000}
  - {name: echo, target: echo, workers: 64, batch: 1}
figures:
  - {what: "a million keys: µs a decision", measure: cpu, of: million}
  - {what: "the same against one call to the echo server", measure: cpu, of: million, to: echo, at_most: 0.039}
  - {what: "ten million keys: the collector's share of the processor", measure: gc, of: ten-million, at_most: 0.03}
