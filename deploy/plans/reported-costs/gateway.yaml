# Lingora's clients send their key in a header or in a form. Its API reports what each request has cost.
policy: policy.yaml
key_from: [{header: Lingora-Key}, {body: auth_key}]
refusals:
  invalid_api_key: {message: Send your key in the header Lingora-Key.}
responses:
  - when: {meter: characters}
    status: 456
    body: Quota exceeded
routes:
  - pattern: POST /translate
    meters: {characters: {response_header: X-Characters, reserve: 100}}
    also: [{tier: per-user, by: [customer, {header: X-End-User}, {body: target_lang}]}]
  - {pattern: POST /documents, cost: {response_header: X-Pages}}
  - pattern: /usage
    respond:
      - body: '{"character_count": ${characters.used}, "character_limit": ${characters.limit}}'
      - when: {tier: team}
        body: '{"billed": true, "limits": ${usage}}'
  - {pattern: GET /limits, show: usage}
