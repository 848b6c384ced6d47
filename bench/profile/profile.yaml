about: The load that is recorded for profile-guided optimization. Most of it runs on three nodes, as in production. Batches and the Go client are included so that their code is optimized too.
pairs: 1
for: 10s
contenders:
  - {name: checks, nodes: 3, conns: 6}
  - {name: leases, nodes: 3, conns: 6, via: lease}
  - {name: auth, nodes: 3, via: http}
  - {name: batches, workers: 8, batch: 1000, keys: 1_000_000}
  - {name: client, via: client, workers: 256}
  - {name: ring, nodes: 3, via: client, workers: 8, batch: 1000}
  - {name: runs, nodes: 3, via: client_run}
