# Skylark Weather's clients send ?key=, and tell errors apart by their codes.
policy: policy.yaml
key_from: [{query: key}]
responses:
  # Paid plans get no headers about limits at all.
  - headers: {}
  - when: {tier: starter}
    headers:
      X-Calls-Limit: ${requests.calendar_day.limit}
      X-Calls-Used: ${requests.calendar_day.used}
  - when: {reason: key_missing}
    body: '{"error": {"code": 1002, "message": "Send your key as ?key="}}'
  - when: {reason: [key_unknown, key_revoked]}
    body: '{"error": {"code": 2006, "message": "The key is invalid"}}'
  - when: {reason: key_suspended}
    body: '{"error": {"code": 2008, "message": "The key is disabled"}}'
  - when: {reason: not_in_plan}
    body: '{"error": {"code": 2009, "message": "The ${tier} plan has no access to this endpoint"}}'
  - when: {window: 1s}
    body: '{"error": {"code": 2010, "message": "At most ${limit} calls a second"}}'
  - when: {window: calendar_day}
    status: 403
    body: '{"error": {"code": 2007, "message": "The quota for ${date} is used up"}}'
  - when: {error: [upstream_error, internal_error]}
    type: application/problem+json
    body: '{"title": "Internal error", "code": 9999, "at": "${date} ${time}"}'
routes:
  - {pattern: POST /bulk, tiers: [growth], cost: {body: locations, count: items}}
