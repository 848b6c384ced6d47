# Reads count in the tier's windows like all requests, and also in a meter of their own.
policy: policy.yaml
routes:
  - {pattern: GET /, meters: {reads: 1}}
