about: Callers ask without a pause for 1, 1.5 and 3 times what a throttled node can answer. Calls count once the queues have had three deadlines to fill.
pairs: 1
for: 3s
warm_up: 1500ms
all: {conns: 8, workers: 256, keys: 64_000, tier: unlimited, open: {settle: 3s, bystander: true}}
contenders:
  - {name: single-1, cores: 0.1, open: {times: 1}}
  - {name: single-1.5, cores: 0.1, open: {times: 1.5}}
  - {name: single-3, cores: 0.1, open: {times: 3}}
  - {name: single-bounded-1, cores: 0.1, open: {times: 1, bound: 250ms}}
  - {name: single-bounded-1.5, cores: 0.1, open: {times: 1.5, bound: 250ms}}
  - {name: single-bounded-3, cores: 0.1, open: {times: 3, bound: 250ms}}
  - {name: http-1, cores: 0.1, via: http, open: {times: 1}}
  - {name: http-1.5, cores: 0.1, via: http, open: {times: 1.5}}
  - {name: http-3, cores: 0.1, via: http, open: {times: 3}}
  - {name: http-bounded-1, cores: 0.1, via: http, open: {times: 1, bound: 250ms}}
  - {name: http-bounded-1.5, cores: 0.1, via: http, open: {times: 1.5, bound: 250ms}}
  - {name: http-bounded-3, cores: 0.1, via: http, open: {times: 3, bound: 250ms}}
  - {name: batch-1, cores: 0.5, batch: 1000, workers: 16, open: {times: 1}}
  - {name: batch-1.5, cores: 0.5, batch: 1000, workers: 16, open: {times: 1.5}}
  - {name: batch-3, cores: 0.5, batch: 1000, workers: 16, open: {times: 3}}
  - {name: stream-1, cores: 0.5, batch: 1000, workers: 16, via: stream, open: {times: 1}}
  - {name: stream-1.5, cores: 0.5, batch: 1000, workers: 16, via: stream, open: {times: 1.5}}
  - {name: stream-3, cores: 0.5, batch: 1000, workers: 16, via: stream, open: {times: 3}}
figures:
  - {what: "single-bounded, three times as much: % of the capacity answered in time", measure: in_time, of: single-bounded-3, at_least: 80}
  - {what: "% of the checks of a client beside that fail", measure: bystander, of: single-bounded-3, at_most: 1}
  - {what: "http-bounded, three times as much: % of the capacity answered in time", measure: in_time, of: http-bounded-3, at_least: 80}
  - {what: "% of the checks of a client beside that fail", measure: bystander, of: http-bounded-3, at_most: 1}
  - {what: "batch, three times as much: % of the capacity answered in time", measure: in_time, of: batch-3, at_least: 80}
  - {what: "% of the checks of a client beside that fail", measure: bystander, of: batch-3, at_most: 1}
  - {what: "stream, three times as much: % of the capacity answered in time", measure: in_time, of: stream-3, at_least: 80}
  - {what: "% of the checks of a client beside that fail", measure: bystander, of: stream-3, at_most: 1}
surge:
  paths: [check, acquire, ratelimit, auth]
  nodes: 3
  busy_loops: 3
  http_busy_loops: 7
  deadline: 100ms
  for: 4s
  phases:
    - {name: 0.5x, times: 0.5, at_least: 49.5}
    - {name: 1x, times: 1, at_least: 80}
    - {name: 2x, times: 2, at_least: 80}
    - {name: 3x, times: 3, at_least: 50}
    - {name: 0.5x again, times: 0.5, at_least: 47.5}
