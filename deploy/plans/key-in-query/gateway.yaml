# Mapwright's clients send ?access_token=KEY or a bearer token. Each service has its own limit.
policy: policy.yaml
key_from: [{query: access_token}, bearer]
anonymous: {tier: visitors}
routes:
  - {pattern: /geocoding/, meters: {geocoding: 1}}
  - {pattern: /directions/, meters: {directions: 1}}
  - {pattern: GET /tiles/, public: true}
