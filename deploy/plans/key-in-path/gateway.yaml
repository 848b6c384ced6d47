# Tidewell's clients put their key in the path, or send it as a bearer token.
policy: policy.yaml
key_from: [bearer, {path: key}]
responses:
  - headers: {Credits-Left: "${credits.calendar_month.remaining}"}
  - when: {meter: credits}
    status: 402
    body: '{"error": "You have ${remaining} of ${limit} credits left", "reset": ${reset}}'
  - when: {also: per-port}
    message: A port's forecast can be fetched ${also:per-port.requests.1d.limit} times a day.
routes:
  # This route says where the key is in all other paths.
  - {pattern: "/v1/{key}/"}
  - pattern: /v1/{key}/tides
    meters: {credits: {query: port, count: items, times: 5}}
  - pattern: /v1/{key}/forecast/{port}
    also: [{tier: per-port, by: [customer, {path: port, normalize: true}]}]
  - pattern: GET /v1/{key}/balance
    respond:
      body: '{"plan": "${tier}", "used": ${credits.used}, "billing_day": ${renews_on}}'
