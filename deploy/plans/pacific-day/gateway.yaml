# A route's cost is how many units of the daily quota a request uses.
policy: policy.yaml
routes:
  - {pattern: /search, cost: 100}
  - {pattern: POST /videos, cost: 1600}
