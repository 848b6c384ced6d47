# Chatterbox's apps name their user in X-User-Id. Each endpoint needs a route to get its own count.
policy: policy.yaml
routes:
  - pattern: POST /messages
    also:
      - {tier: endpoint, by: [customer, route]}
      - {tier: user, by: [customer, {header: X-User-Id}]}
  - pattern: GET /messages
    also: [{tier: endpoint, by: [customer, route]}]
  - pattern: /channels/
    also: [{tier: endpoint, by: [customer, route]}]
  - pattern: /sandbox/
    also: [{tier: sandbox, by: []}]
