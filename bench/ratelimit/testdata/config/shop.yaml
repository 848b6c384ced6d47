domain: shop
descriptors:
  # Which rule counts
  - key: path
    value: /cart/pay
    rate_limit: {unit: day, requests_per_unit: 2}
  - key: path
    value: /cart/*
    rate_limit: {unit: day, requests_per_unit: 3}
  - key: path
    value: /c*
    rate_limit: {unit: day, requests_per_unit: 4}
  - key: path
    rate_limit: {unit: day, requests_per_unit: 5}
  - key: plan
    value: free
    rate_limit: {unit: day, requests_per_unit: 3}
    descriptors:
      - key: user
        rate_limit: {unit: day, requests_per_unit: 2}
      - key: user
        value: root
        rate_limit: {unlimited: true}
      - key: user
        value: banned
        rate_limit: {unit: minute, requests_per_unit: 0}
  - key: plan
    descriptors:
      - key: user
        rate_limit: {unit: week, requests_per_unit: 4}
        descriptors:
          - key: path
            rate_limit: {unit: month, requests_per_unit: 1}

  # Each unit
  - {key: second, rate_limit: {unit: second, requests_per_unit: 9}}
  - {key: minute, rate_limit: {unit: MINUTE, requests_per_unit: 9}}
  - {key: hour, rate_limit: {unit: Hour, requests_per_unit: 9}}
  - {key: month, rate_limit: {unit: month, requests_per_unit: 4294967295}}

  # What rules do beside refusing
  - key: file
    value: images/*
    share_threshold: true
    value_to_metric: true
    rate_limit: {unit: day, requests_per_unit: 6}
  - key: read
    rate_limit: {unit: day, requests_per_unit: 2, name: read}
  - key: special
    rate_limit: {unit: day, requests_per_unit: 5, name: special, replaces: [{name: read}]}
  - key: replaced
    rate_limit: {unit: day, requests_per_unit: 4, name: replaced, replaces: [{name: read}, {name: special}]}
  - key: exempt
    rate_limit: {unlimited: true, replaces: [{name: read}, {name: replaced}]}
  - key: trial
    shadow_mode: true
    detailed_metric: true
    rate_limit: {unit: day, requests_per_unit: 2}
  - key: unlimited
    rate_limit: {unlimited: true, name: read}
  - key: nothing

  # Values as YAML reads them, and a limit that is written once
  - key: code
    value: 404
    rate_limit: &few {unit: day, requests_per_unit: 2}
  - key: code
    value: yes
    rate_limit: {<<: *few, requests_per_unit: 1}
  - key: code
    value: "07"
    value_to_metric: true
    descriptors:
      - key: user
        value: a*
        detailed_metric: true
        rate_limit: *few
