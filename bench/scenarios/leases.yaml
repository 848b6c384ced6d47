about: A lease is acquired, renewed and released, which counts as one decision. On three nodes, calls go to any node. The semaphore is a sorted set in Redis with a replica. Sluice's Acquire waits for its replica, and Redis doesn't.
pairs: 10
contenders:
  - {name: sluice, via: lease}
  - {name: three-nodes, via: lease, nodes: 3, conns: 6}
  - {name: echo, target: echo}
  - {name: redis-semaphore, target: redis, via: semaphore, nodes: 3}
figures:
  - {what: "one node: server CPU against three empty calls", measure: cpu, of: sluice, to: echo, per: 3}
  - {what: "three nodes: server CPU against three empty calls", measure: cpu, of: three-nodes, to: echo, per: 3}
  - {what: "three nodes: server CPU against the Redis semaphore", measure: cpu, of: three-nodes, to: redis-semaphore}
  - {what: "three nodes: server CPU in µs, on average for each of the three calls", measure: cpu, of: three-nodes, per: 3}
