# Each kind of rule that there is.
domain: shop
descriptors:
  # The exact value comes first, then wildcards in their order, then the key alone.
  - key: path
    value: /cart/pay
    rate_limit: {unit: second, requests_per_unit: 1}
  - key: path
    value: /cart/*/items
    rate_limit: {unit: minute, requests_per_unit: 2}
  - key: path
    value: /cart/*
    rate_limit: {unit: minute, requests_per_unit: 3}
  - key: path
    rate_limit: {unit: minute, requests_per_unit: 4}

  # A limit counts at its own depth only.
  - key: plan
    value: free
    rate_limit: {unit: hour, requests_per_unit: 5}
    descriptors:
      - key: user
        rate_limit: {unit: day, requests_per_unit: 6, name: daily}
      - key: user
        value: root
        rate_limit: {unlimited: true}
  - key: plan
    descriptors:
      - key: user
        rate_limit: {unit: week, requests_per_unit: 7, replaces: [{name: daily}]}

  # What is found first is kept, even if only a later level would fit below.
  - key: region
    value: eu
    descriptors:
      - key: zone
        value: a
        rate_limit: {unit: month, requests_per_unit: 8}
  - key: region
    value: e*
    descriptors:
      - key: zone
        rate_limit: {unit: month, requests_per_unit: 9}

  - key: file
    value: images/*
    share_threshold: true
    descriptors:
      - key: method
        value_to_metric: true
        rate_limit: {unit: minute, requests_per_unit: 10}
  - key: tenant
    detailed_metric: true
    shadow_mode: true
    rate_limit: {unit: minute, requests_per_unit: 11}
  - key: model
    value: big-*
    quota_mode: true
    metadata: {pool: {name: large, size: 2}}
    rate_limit: {unit: minute, requests_per_unit: 12}
  - key: nothing
