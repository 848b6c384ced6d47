# Lumen serves OpenAI's API, and limits each model separately.
policy: policy.yaml
models:
  lumen-large: {input: 10, output: 10, meters: {requests: large-requests, tokens: large-tokens}}
  lumen-small*: {input: 1, output: 1, meters: {requests: small-requests, tokens: small-tokens}}
routes:
  - {pattern: /, api: openai, usage: credits}
