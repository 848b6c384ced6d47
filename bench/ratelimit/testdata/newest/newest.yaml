# What only the newest source of envoyproxy/ratelimit takes, or answers so.
domain: newest
descriptors:
  - key: path
    value: /api/*/items/*/price
    rate_limit: {unit: day, requests_per_unit: 2}
  - key: path
    value: "*/admin"
    rate_limit: {unit: day, requests_per_unit: 1}
  - key: small
    quota_mode: true
    metadata: {pool: {name: small}, tier: 1}
    rate_limit: {unit: day, requests_per_unit: 2}
  - key: large
    quota_mode: true
    metadata: {pool: {size: 5}, tier: 2}
    rate_limit: {unit: day, requests_per_unit: 4}
  - key: hard
    rate_limit: {unit: day, requests_per_unit: 6}
  - key: labeled
    value_to_metric: true
    metadata: {tier: 3}
    rate_limit: {unit: day, requests_per_unit: 9}
  - key: quiet
    quota_mode: true
    shadow_mode: true
    rate_limit: {unit: day, requests_per_unit: 1}
  - key: free
    quota_mode: true
    rate_limit: {unlimited: true}
  - key: path
    value: /shared/*/x
    share_threshold: true
    rate_limit: {unit: day, requests_per_unit: 3}
