# The policy lists tokens as a charge.
domain: llm
descriptors:
  - key: user
    descriptors:
      - key: tokens
        rate_limit: {unit: day, requests_per_unit: 100}
