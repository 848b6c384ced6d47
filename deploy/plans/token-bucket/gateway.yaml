# Every request takes one unit from the shop's bucket. A search also takes points.
policy: policy.yaml
routes:
  - {pattern: /search, meters: {points: 25}}
