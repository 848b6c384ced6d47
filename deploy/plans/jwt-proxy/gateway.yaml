# A proxy in front of the gateway checks each JWT, and puts the account's ID in X-Account-Id.
# That proxy must remove the header from requests that have no valid JWT.
policy: policy.yaml
key_from: [{trusted_header: X-Account-Id}]
trusted_proxies: [127.0.0.1]
anonymous: {tier: visitors}
routes:
  - pattern: POST /projects/{id}/render
    run: true
    also: [{tier: project, by: [customer, {path: id, normalize: true}]}]
  - pattern: POST /login
    public: true
    also: [{tier: login, by: [{query: email, normalize: true}]}]
