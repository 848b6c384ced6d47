about: Keys with many hits, in the engine's table alone. Those with a quota use 10,000 a day evenly for 29 hours, so that the window slides.
pairs: 1
all: {target: table}
contenders:
  - {name: filled, keys: 50_000, hits: 600, over: 59s, windows: &minute [{limit: 600, per: 1m}]}
  - {name: at-its-limit, keys: 50_000, hits: 1200, over: 120.24s, windows: *minute}
  - {name: quota, keys: 10_000, hits: 12_000, over: 29h5m, windows: &day [{limit: 10_000, per: 24h}]}
  - {name: quota-one-hit, keys: 10_000, hits: 1, windows: *day}
  - {name: quotas, keys: 5000, hits: 12_000, over: 29h5m, windows: &three [{limit: 9000, per: 1m}, {limit: 9100, per: 1h}, {limit: 10_000, per: 24h}]}
  - {name: quotas-one-hit, keys: 5000, hits: 1, windows: *day}
  - {name: quota-burst, via: burst, keys: 20, hits: 9000, over: 50s, windows: *day}
  - {name: quotas-burst, via: burst, keys: 20, hits: 9000, over: 50s, windows: *three}
figures:
  - {what: bytes a key with 600 hits, measure: resident, of: filled, at_most: 2800}
  - {what: the same after another minute at its limit, measure: resident, of: at-its-limit, at_most: 2800}
  - {what: "bytes that 10,000 hits a day add to a key, with one window above a minute", measure: resident, of: quota, minus: quota-one-hit, at_most: 4608}
  - {what: with two, measure: resident, of: quotas, minus: quotas-one-hit, at_most: 9216}
  - {what: "the longest decision in µs, with one such window", measure: decision, of: quota-burst, at_most: 50}
  - {what: with two, measure: decision, of: quotas-burst, at_most: 50}
