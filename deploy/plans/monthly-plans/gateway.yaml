# With a cost of 0, a search counts only in its meter, and not in the tier's windows.
policy: policy.yaml
routes:
  - {pattern: /search, cost: 0, meters: {search: 1}}
  - {pattern: /exports/, tiers: [team]}
  - {pattern: GET /status, unlimited: true}
