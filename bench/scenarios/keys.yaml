about: Keys with four hits each, in the engine's table alone. Tables that double look good at one size and bad at the next, so the worst counts.
pairs: 1
all: {target: table, hits: 4, over: 40s, windows: [{limit: 600, per: 1m}]}
contenders:
  - {name: 800k, keys: 800_000}
  - {name: 850k, keys: 850_000}
  - {name: 900k, keys: 900_000}
  - {name: 950k, keys: 950_000}
  - {name: 1000k, keys: 1000_000}
  - {name: 1050k, keys: 1050_000}
  - {name: 1100k, keys: 1100_000}
  - {name: 1150k, keys: 1150_000}
  - {name: 1200k, keys: 1200_000}
figures:
  - {what: bytes a key of 800 thousand, measure: resident, of: 800k, at_most: 120}
  - {what: bytes a key of 850 thousand, measure: resident, of: 850k, at_most: 120}
  - {what: bytes a key of 900 thousand, measure: resident, of: 900k, at_most: 120}
  - {what: bytes a key of 950 thousand, measure: resident, of: 950k, at_most: 120}
  - {what: bytes a key of 1000 thousand, measure: resident, of: 1000k, at_most: 120}
  - {what: bytes a key of 1050 thousand, measure: resident, of: 1050k, at_most: 120}
  - {what: bytes a key of 1100 thousand, measure: resident, of: 1100k, at_most: 120}
  - {what: bytes a key of 1150 thousand, measure: resident, of: 1150k, at_most: 120}
  - {what: bytes a key of 1200 thousand, measure: resident, of: 1200k, at_most: 120}
