about: What a node does, for the profile that the compiler optimises by.
pairs: 1
for: 10s
contenders:
  - {name: unary}
  - {name: batches, workers: 8, batch: 1000, keys: 1_000_000}
  - {name: client, via: client, workers: 256}
  - {name: three, nodes: 3, conns: 6}
  - {name: ring, nodes: 3, via: client, workers: 8, batch: 1000}
  - {name: leases, via: lease}
