# A second file of the domain: both services merge them if their settings say so.
domain: shop
descriptors:
  - key: merged
    rate_limit: {unit: day, requests_per_unit: 2}
