openapi: 3.1.0
info:
  title: Sluice HTTP API
  version: v1
  description: >-
    Use this API to check requests against rate limits and concurrency limits.
    A key identifies who is being limited, and a tier is a named set of limits.
    A window is one limit, such as 60 units per minute. A request uses one unit by default.
    A meter is an extra counter, such as for tokens.
    A run is an in-flight request or job that counts against the concurrency limit.
    Each run holds a lease, which is its claim on one of the key's concurrency slots.


    The fields are the same as in the gRPC API, in protobuf's JSON encoding.
    That encoding writes 64-bit numbers, such as reset_unix, as strings.
    Fields whose names end in _ms are in milliseconds. A request body can be up to 1 MiB.
servers: [{url: /, description: The node that serves this file}]
paths:
  /v1/auth:
    get:
      operationId: auth
      summary: Check a request using only its headers, for forward-auth gateways
      description: "The node ignores the request body. A caller can also set the cost, and with a valid X-Sluice-Token the tier."
      security: &shown [{bearer: []}, {apiKey: []}, {bearer: [], token: []}, {apiKey: [], token: []}]
      parameters: &asked
        - {name: X-Sluice-Tier, in: header, schema: {type: string}, description: "The key's tier. A node without --http-token-file rejects this header with 400."}
        - {name: X-Sluice-Cost, in: header, schema: {type: string, example: "1;tokens=2000"}, description: "The request's cost, optionally followed by amounts for up to 8 meters. Each number can be from 0 to 1000000000. A node without --http-token-file rejects a cost of 0 with 400, also if meters follow."}
        - {name: deny_status, in: query, schema: {type: string, enum: ["401", "403"]}, description: "Makes the node return this status for every denial. The status and body that the gateway should send to its client are then in the X-RateLimit-Status and X-RateLimit-Body headers."}
        - {name: lease, in: query, schema: {type: string, enum: ["0", "1"]}, description: "Set to 1 to count the request against the key's concurrency limit."}
        - {name: wait, in: query, schema: {type: string, default: 1s}, description: "How long the node can take to decide after the request has arrived, from 10ms to 1s. After this time, the node responds with 503. If the value is invalid, the node logs a warning and uses 1s."}
        - {name: ttl, in: query, schema: {type: string, default: 30s}, description: "The time to live of the run's lease, from 1s to 10m."}
        - {name: scoped, in: query, schema: {type: string, enum: ["0", "1"]}, description: "Set to 1 if the key has the form KEY/SCOPE. Each scope then has its own rate limits and concurrency slots, but shares the tier, the quotas and the status of KEY."}
        - {name: address, in: query, schema: {type: string, enum: ["0", "1"]}, description: "Set to 1 if your gateway has replaced the client's key with ip: and the client's address, as in ip:203.0.113.7. All IPv6 addresses of a /64 network share one count. Without this parameter, a key that begins with ip: gets 401."}
        - {name: X-Sluice-Scope, in: header, schema: {type: string}, description: "The SCOPE part of the key, for use with scoped=1. A key that doesn't end with this scope is treated as an ordinary key."}
      responses: &decided
        "200":
          description: "The request is allowed. If the request uses a meter that the tier limits, that meter gets its own Limit, Remaining and Reset headers, such as X-RateLimit-Limit-Tokens. Denials and the responses of /v1/check and /v1/acquire also have these meter headers."
          headers:
            X-RateLimit-Limit: {$ref: "#/components/headers/Limit"}
            X-RateLimit-Remaining: {$ref: "#/components/headers/Remaining"}
            X-RateLimit-Reset: {$ref: "#/components/headers/Reset"}
            X-RateLimit-Lease: {schema: {type: string}, description: "The ID of the run's lease. The header is sent only with lease=1."}
            X-Sluice-Dry-Run: {schema: {type: string, enum: ["1"]}, description: "Sent only if all limits in the response belong to a dry run. If your API then sends X-RateLimit-Limit, X-RateLimit-Remaining or X-RateLimit-Reset, give your client the API's headers and none of the node's three. Don't send this header to your client."}
            X-Sluice-Would-Deny: {schema: {type: string, example: "rate_limited;subject=organization;identity=2be1cf1bc10dd57ab060036955bad8dc;organization=org_17"}, description: "Sent only if the request passes because its tier is a dry run. The value has the reason, whose limit it was, and the identity of that key or organization. Log the header, but don't send it to your client."}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Error"}
        "422": {$ref: "#/components/responses/Error"}
        "429": {$ref: "#/components/responses/Later"}
        "503": {$ref: "#/components/responses/Later"}
    post:
      operationId: authPost
      summary: Check a request using only its headers, for gateways that send POST instead of GET
      description: "The node ignores the request body. A caller that sends a valid X-Sluice-Token can also set the tier and the cost."
      security: *shown
      parameters: *asked
      responses: *decided
  /v1/idempotent-auth:
    description: "The same as /v1/auth, except that a retried call counts once. Use this path only if the gateway always overwrites X-Sluice-Idempotency-Key. A client that could choose the value could repeat a request for free."
    parameters:
      - {name: X-Sluice-Idempotency-Key, in: header, schema: {type: string}, description: "A random value that is new for each client request, and the same in all tries of its check. Use up to 128 visible ASCII characters other than commas. If the header is missing, repeated or invalid, each try counts."}
    get:
      operationId: idempotentAuth
      summary: Check a request using only its headers, for forward-auth gateways that retry
      security: *shown
      parameters: *asked
      responses: *decided
    post:
      operationId: idempotentAuthPost
      summary: Check a request using only its headers, for gateways that retry and send POST instead of GET
      security: *shown
      parameters: *asked
      responses: *decided
  /v1/leases/{id}:
    delete:
      operationId: endLease
      summary: End a run by releasing its lease
      security: &trusted [{token: []}, {}]
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "204": {description: "The lease was released, or had already ended."}
        "404": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check:
    post:
      operationId: check
      summary: Check one request
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CheckRequest"}}}}
      responses:
        "200": {description: "The node made a decision. A denial also has status 200, so read the result from the body.", content: {application/json: {schema: {$ref: "#/components/schemas/CheckResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check/batch:
    post:
      operationId: checkBatch
      summary: Check many independent requests
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CheckBatchRequest"}}}}
      responses:
        "200": {description: "The response has a decision or an error for each check, in request order.", content: {application/json: {schema: {$ref: "#/components/schemas/CheckBatchResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check/all:
    post:
      operationId: checkAll
      summary: Check a request against several keys, and count it only if every key allows it
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CheckAllRequest"}}}}
      responses:
        "200": {description: "The node made a decision. A denial also has status 200, so read the result from the body.", content: {application/json: {schema: {$ref: "#/components/schemas/CheckAllResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/acquire:
    post:
      operationId: acquire
      summary: Start a run or make a reservation
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/AcquireRequest"}}}}
      responses:
        "200": {description: "The node made a decision. A denial also has status 200, so read the result from the body.", content: {application/json: {schema: {$ref: "#/components/schemas/AcquireResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/acquire/all:
    post:
      operationId: acquireAll
      summary: Start a run for each of several keys, but only if every key allows it
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/AcquireAllRequest"}}}}
      responses:
        "200": {description: "The node made a decision. A denial also has status 200, so read the result from the body.", content: {application/json: {schema: {$ref: "#/components/schemas/AcquireAllResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/renew:
    post:
      operationId: renew
      summary: Renew one or more leases
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/RenewRequest"}}}}
      responses:
        "200": {description: "The response has a new expiry time or an error for each lease, in request order.", content: {application/json: {schema: {$ref: "#/components/schemas/RenewResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/release:
    post:
      operationId: release
      summary: Release a lease, and optionally report the actual cost
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ReleaseRequest"}}}}
      responses:
        "200": {description: "The lease was released, or had already ended.", content: {application/json: {schema: {$ref: "#/components/schemas/ReleaseResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/usage:
    post:
      operationId: usage
      summary: Read the usage of up to 1,000 organizations, without counting anything
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/UsageRequest"}}}}
      responses:
        "200": {description: "The response has the usage or an error for each organization, in request order.", content: {application/json: {schema: {$ref: "#/components/schemas/UsageResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/openapi.yaml:
    get:
      operationId: openapi
      summary: Get this OpenAPI document
      security: *trusted
      responses: {"200": {description: "This OpenAPI document.", content: {application/yaml: {schema: {type: string}}}}}
  /readyz:
    get:
      operationId: ready
      summary: Check whether the node is ready to serve requests, for gateway health checks
      security: []
      responses:
        "200": {description: "The node is ready.", content: {text/plain: {schema: {type: string, const: "ok\n"}}}}
        "503": {description: "The node is not ready, for example because it is joining the cluster or draining, or it is set aside as slow. The body gives the reason.", content: {text/plain: {schema: {type: string}}}}
  /healthcheck:
    get:
      operationId: healthcheck
      summary: Check whether the node is ready, in the format that envoyproxy/ratelimit uses
      security: []
      responses:
        "200": {description: "The node is ready.", content: {text/plain: {schema: {type: string, const: OK}}}}
        "500": {description: "The node is not ready. The body gives the reason.", content: {text/plain: {schema: {type: string}}}}
  /livez:
    get:
      operationId: live
      summary: Check whether the process is alive
      security: []
      responses: {"200": {description: "The process is alive.", content: {text/plain: {schema: {type: string, const: "ok\n"}}}}}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: "The API key of the request that you want to check."}
    apiKey: {type: apiKey, in: header, name: X-Api-Key, description: "The API key of the request that you want to check, as an alternative to the Authorization header."}
    token: {type: apiKey, in: header, name: X-Sluice-Token, description: "One of the tokens in the node's --http-token-file. Every path but the health checks needs it. Without it, /v1/auth denies the request with 503, and other paths return 401. If the node runs without that flag, you don't need a token."}
  headers:
    Limit: {schema: {type: integer}, description: "The limit of the window or meter that denied the request. Otherwise it is the limit of the request window with the fewest units remaining. If the plan has no request windows, it is that of the tightest meter that the request used. Without any such limit, this header and the Remaining and Reset headers are absent."}
    Remaining: {schema: {type: integer}, description: "How many units the key can use right now."}
    Reset: {schema: {type: integer, format: int64}, description: "The time at which the remaining amount next increases, in Unix seconds."}
    RetryAfter: {schema: {type: integer, minimum: 1}, description: "How many seconds to wait before retrying."}
    ShouldRetry: {schema: {type: string, const: "false"}, description: "Sent when Retry-After is above 120 seconds, including with deny_status and on denials from the JSON endpoints. Pass it on to your client. It tells the OpenAI and Anthropic SDKs to return the error instead of sleeping until the wait is over."}
    Challenge: {schema: {type: string}, description: "The authentication scheme to use."}
  responses:
    Error:
      description: "The request was denied or failed. The body has an error code and a message."
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Unauthorized:
      description: "The API key or the token is missing or invalid."
      headers: {WWW-Authenticate: {$ref: "#/components/headers/Challenge"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Later:
      description: "The request can't be allowed right now. Retry after the time in Retry-After."
      headers:
        Retry-After: {$ref: "#/components/headers/RetryAfter"}
        X-Should-Retry: {$ref: "#/components/headers/ShouldRetry"}
        X-Sluice-Overloaded: {description: "1 in a 503 response if an overloaded node rejected the request. The request was not counted.", schema: {type: string}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
  schemas:
    Error:
      type: object
      required: [success, error, message]
      properties:
        success: {type: boolean, const: false}
        error: {type: string, description: "The error code, such as rate_limit_exceeded."}
        message: {type: string}
    CheckRequest:
      type: object
      additionalProperties: false
      required: [key]
      properties:
        key: {type: string, minLength: 1, maxLength: 256}
        tier: {type: string, maxLength: 256, description: "The name of the key's tier. If the policy has call_limits, you can send per-request limits instead, such as =60/1m,1000/1h;5;tokens=100000/1m."}
        cost: {type: integer, minimum: 0, maximum: 1000000000, description: "How many units the request uses. The default is 1. A cost of 0 checks the limit without counting anything. If a request has a cost of 0 and names meters, only the meters are checked."}
        explain: {type: boolean}
        request_id: {type: string, description: "An ID that identifies this check in the node's log. The field is used only for checks in a batch."}
        meters: {type: object, maxProperties: 8, additionalProperties: {type: integer, minimum: 0, maximum: 1000000000}, description: "How many units the request uses of each meter, by meter name. The cost and the meters are counted only if all of them are within their limits."}
        organization: {type: string, maxLength: 200, description: "Used only by sluice gateway, over gRPC. Nodes find a key's organization themselves."}
        quota: {type: object, additionalProperties: {type: integer, minimum: 1, maximum: 1000000000}, description: "Used only by sluice gateway, over gRPC. Nodes get a customer's quota from the key lookup."}
        idempotency_key: {type: string, maxLength: 128, description: "A random value that is new for each request, and the same in all tries of its check. A retry of an allowed check within 5 seconds is allowed and counts nothing. Never use a value that your customer can choose, such as X-Request-Id."}
        scope: {type: string, description: "Gives the key a separate count with this name. Send the key as KEY/SCOPE. With a tier, the scope has only that tier's limits. Without one, it has the key's own rate limits, and shares its quotas and its organization's limits."}
    CheckBatchRequest:
      type: object
      additionalProperties: false
      required: [checks]
      properties:
        checks: {type: array, maxItems: 100000, items: {$ref: "#/components/schemas/CheckRequest"}}
        skip_lookup_wait: {type: boolean, description: "Don't wait for the lookups of new keys. Such a key is denied with REASON_LOOKUP_PENDING."}
    CheckAllRequest:
      type: object
      additionalProperties: false
      required: [checks]
      properties:
        checks: {type: array, minItems: 1, maxItems: 8, items: {$ref: "#/components/schemas/CheckRequest"}, description: "Each entry must have a different key."}
    AcquireRequest:
      type: object
      additionalProperties: false
      required: [key, run_id, ttl_ms]
      properties:
        key: {type: string, minLength: 1, maxLength: 256}
        tier: {type: string, maxLength: 256, description: "The name of the key's tier. If the policy has call_limits, you can send per-request limits instead, such as =60/1m,1000/1h;5;tokens=100000/1m."}
        run_id: {type: string}
        task_id: {type: string}
        ttl_ms: {type: integer, minimum: 1000, maximum: 600000}
        request_cost: {type: integer, minimum: 0, maximum: 1000000000}
        attempt: {type: string, format: uint64, example: "7", description: "A random number that lets the node recognize retries. Send the same number when you retry the call."}
        without_slot: {type: boolean, description: "Set to true to reserve units without counting against the concurrency limit. The call must then name meters or have a request_cost of at least 1."}
        meters: {type: object, maxProperties: 8, additionalProperties: {type: integer, minimum: 0, maximum: 1000000000}, description: "How many units to reserve on each meter, by meter name."}
        organization: {type: string, maxLength: 200, description: "Used only by sluice gateway, over gRPC. Nodes find a key's organization themselves."}
        quota: {type: object, additionalProperties: {type: integer, minimum: 1, maximum: 1000000000}, description: "Used only by sluice gateway, over gRPC. Nodes get a customer's quota from the key lookup."}
        seek_lost_lease: {type: boolean, description: "Set to true if you repeat a call whose response was lost, only to get the lease ID and release it. Also set ttl_ms to 1000."}
        min_meters: {type: object, additionalProperties: {type: integer, minimum: 0}, description: "The smallest reservation that will do, by meter name. The node may then reserve less than meters asks for, and reports the amount in the meter's field fitted."}
        estimates: {type: object, properties: {names: {type: array, items: {type: string}}}, description: "The amounts that are estimates: names of meters, and requests for request_cost. By default all meters are estimates. With without_slot, request_cost is one too, unless it is 1 and the request has meters."}
        key_only: {type: boolean, description: "Set to true to leave out the organization of a key that also has limits of its own, as for a penalty that concerns only this key."}
        scope: {type: string, description: "Gives the key a separate count, as in a check."}
        explain: {type: boolean, description: "Set to true to get the state of every window in the decision. It needs request_cost or meters."}
    AcquireAllRequest:
      type: object
      additionalProperties: false
      required: [runs]
      properties:
        runs: {type: array, minItems: 1, maxItems: 8, items: {$ref: "#/components/schemas/AcquireRequest"}, description: "Each entry must have a different key."}
    RenewRequest:
      type: object
      additionalProperties: false
      required: [leases]
      properties:
        leases: {type: array, maxItems: 10000, items: {$ref: "#/components/schemas/LeaseRenewal"}}
    LeaseRenewal:
      type: object
      additionalProperties: false
      required: [lease_id, ttl_ms]
      properties:
        lease_id: {type: string, maxLength: 128}
        ttl_ms: {type: integer, minimum: 1000, maximum: 600000}
        limits: {type: string, maxLength: 256, description: "If you acquired the lease with per-request limits, such as =60/1m, repeat those limits here."}
    ReleaseRequest:
      type: object
      additionalProperties: false
      required: [lease_id]
      properties:
        lease_id: {type: string}
        cost: {type: integer, minimum: 0, maximum: 1000000000, description: "The actual cost of the work, in units. If you omit this field, the reserved cost stays counted."}
        meters: {type: object, maxProperties: 8, additionalProperties: {type: integer, minimum: 0, maximum: 1000000000}, description: "The actual usage of each meter, by meter name. For any meter that you omit, the reserved amount stays counted."}
    CheckResponse:
      type: object
      required: [decision]
      properties: {decision: {$ref: "#/components/schemas/Decision"}}
    CheckBatchResponse:
      type: object
      required: [results]
      properties: {results: {type: array, items: {$ref: "#/components/schemas/CheckResult"}}}
    CheckAllResponse:
      type: object
      required: [allowed, decisions]
      properties:
        allowed: {type: boolean, description: "True if every key allowed the request. If the value is false, nothing was counted for any key."}
        decisions: {type: array, items: {$ref: "#/components/schemas/Decision"}, description: "One decision for each check, in request order. Each decision reports whether that key alone would allow the request."}
        retry_after_ms: {type: integer, description: "The longest wait among the keys that were denied. The field is absent if any of the denials can't be resolved by waiting."}
    CheckResult:
      description: "The result of one check. It contains either a decision or an error."
      type: object
      properties: {decision: {$ref: "#/components/schemas/Decision"}, error: {$ref: "#/components/schemas/Status"}}
    Decision:
      type: object
      required: [allowed, limit, remaining, reset_unix, reset_after_ms, reason, exactness, windows, meters, denied_by, calendar_reset, subject, denied_calendar]
      properties:
        allowed: {type: boolean}
        limit: {type: integer, description: "The limit of the window that has the fewest units remaining. The value is 0 if the node couldn't determine the key's tier."}
        remaining: {type: integer, description: "How many units the key can use right now."}
        reset_unix: {type: string, format: int64, example: "1800000060", description: "The time at which the remaining amount next increases, in Unix seconds. The number is encoded as a string."}
        reset_after_ms: {type: integer}
        retry_after_ms: {type: integer, description: "How long to wait before retrying. The field is present only if the request was denied and waiting can help."}
        reason: {$ref: "#/components/schemas/Reason"}
        exactness: {$ref: "#/components/schemas/Exactness"}
        windows: {type: array, items: {$ref: "#/components/schemas/WindowState"}, description: "The state of each window. The list is filled if the request set explain. It is also filled if a request that named meters exceeded a limit."}
        meters: {type: object, additionalProperties: {$ref: "#/components/schemas/MeterState"}, description: "The state of each meter that the request named."}
        denied_by: {type: string, description: "Which limit denied a request that named meters. The value is a meter's name, or `requests` for the tier's request limit."}
        calendar_reset: {type: boolean, description: "True if reset_unix is the time at which a daily or monthly quota renews, at 00:00 UTC. For a tier with a time_zone, reset_offset is present instead."}
        reset_offset: {type: integer, example: -28800, description: "Present if reset_unix is exactly the end of a period of a fixed window, or of a quota in a time zone. The value is how many seconds that zone is then ahead of UTC."}
        subject: {$ref: "#/components/schemas/Subject"}
        full_retry_after_ms: {type: integer, description: "Present if retry_after_ms is provisional, because the units in the way belong to a request that another node may still deny. The value is the wait if those units stay counted."}
        early_retry_after_ms: {type: integer, description: "A shorter wait than retry_after_ms that is worth trying. It is present if the long wait is due only to the estimates of open reservations, and Retry-After then has this wait."}
        denied_calendar: {$ref: "#/components/schemas/Calendar", description: "The kind of quota, daily or monthly, that must renew before the request can pass."}
        would_deny: {$ref: "#/components/schemas/WouldDeny", description: "Present if the request passes only because the key's tier is a dry run."}
        shadow: {type: boolean, description: "Present and true if the key's tier is a dry run. Such a tier counts nothing of a call in which any decision has would_deny."}
    WouldDeny:
      description: "The denial that a request would have got if its shadow tier were enforced."
      type: object
      required: [reason, subject, meters]
      properties:
        reason: {$ref: "#/components/schemas/Reason"}
        subject: {$ref: "#/components/schemas/Subject"}
        meters: {type: object, additionalProperties: {$ref: "#/components/schemas/MeterState"}, description: "The meters that would have denied the request, as an enforced tier reports them."}
    MeterState:
      type: object
      required: [limit, remaining, reset_unix, reset_after_ms, reason, reserved, windows, calendar_reset]
      properties:
        limit: {type: integer, description: "The limit of the meter's window that has the fewest units remaining. The value is 0 if the tier doesn't limit this meter."}
        remaining: {type: integer}
        reset_unix: {type: string, format: int64, example: "1800000060"}
        reset_after_ms: {type: integer}
        retry_after_ms: {type: integer, description: "How long to wait before retrying. The field is present only if this meter denied the request and waiting can help."}
        reason: {$ref: "#/components/schemas/Reason"}
        reserved: {type: integer, description: "How many units are reserved by unfinished work and may still be given back. The field is set only when the reason is REASON_RATE_LIMITED."}
        windows: {type: array, items: {$ref: "#/components/schemas/WindowState"}}
        calendar_reset: {type: boolean}
        reset_offset: {type: integer, description: "Present if reset_unix is exactly the end of a period, as in Decision."}
        full_retry_after_ms: {type: integer, description: "Present if retry_after_ms is provisional, as in Decision."}
        fitted: {type: integer, description: "The amount that the node chose for a meter in min_meters. If it is absent, the decision is about the full amount."}
    WindowState:
      type: object
      required: [limit, per_ms, used, remaining, reset_after_ms, calendar, ends_unix]
      properties:
        limit: {type: integer}
        per_ms: {type: integer}
        used: {type: integer}
        remaining: {type: integer}
        reset_after_ms: {type: integer}
        retry_after_ms: {type: integer}
        calendar: {$ref: "#/components/schemas/Calendar"}
        ends_unix: {type: string, format: int64, example: "1801440000", description: "The time at which a calendar window's current day or month ends, in Unix seconds. The value is 0 for other windows. period_end also has the time zone's offset, if it is present."}
        warm_up_ms: {type: integer, description: "How long the window is still warming up after Sluice started without saved counts, in milliseconds. The field is absent at other times."}
        refill: {$ref: "#/components/schemas/Refill"}
        fixed: {type: boolean, description: "Present and true if the window is fixed to the clock."}
        period_end: {$ref: "#/components/schemas/PeriodEnd"}
    Refill:
      description: "The rate at which a token bucket refills. Only a bucket has it. Its limit is the burst, and its per_ms is how long it takes to fill."
      type: object
      required: [units, per_ms]
      properties:
        units: {type: integer}
        per_ms: {type: integer}
    PeriodEnd:
      description: "When the current period of a fixed window or of a quota in a time zone ends."
      type: object
      required: [unix, offset]
      properties:
        unix: {type: string, format: int64, example: "1801468800"}
        offset: {type: integer, example: -28800, description: "How many seconds the time zone is then ahead of UTC."}
    AcquireResponse:
      type: object
      required: [granted, lease_id, expires_in_ms, in_use, limit, reason, exactness, joined, subject, paired_lease_id]
      properties:
        granted: {type: boolean}
        lease_id: {type: string, description: "The ID to use when you renew or release the lease. The ID is empty if the run was denied."}
        expires_in_ms: {type: integer}
        in_use: {type: integer}
        limit: {type: integer}
        retry_after_ms: {type: integer, description: "How long to wait before retrying. The field is present only if the request was denied and waiting can help."}
        reason: {$ref: "#/components/schemas/Reason"}
        exactness: {$ref: "#/components/schemas/Exactness"}
        decision: {$ref: "#/components/schemas/Decision", description: "The rate limit decision. The field is present if the call included request_cost or meters."}
        joined: {type: boolean, description: "True if another call had already started a run with this run_id. In that case, this call used no additional slot or units."}
        subject: {$ref: "#/components/schemas/Subject"}
        paired_lease_id: {type: string, description: "Set only in an organization's result of /v1/acquire/all. This one ID stands for both the organization's lease and the first run's lease. Give it to the worker that finishes the run."}
        would_deny: {$ref: "#/components/schemas/WouldDeny", description: "Present if the run is granted only because the key's tier is a dry run."}
    AcquireAllResponse:
      type: object
      required: [granted, results]
      properties:
        granted: {type: boolean, description: "True if all leases were granted. If the value is false, no lease was granted and nothing was counted."}
        results: {type: array, items: {$ref: "#/components/schemas/AcquireResponse"}, description: "One result for each run, in request order. If granted is false, every lease_id is empty."}
        retry_after_ms: {type: integer, description: "The longest wait among the keys that were denied. The field is absent if any of the denials can't be resolved by waiting."}
    RenewResponse:
      type: object
      required: [results]
      properties: {results: {type: array, items: {$ref: "#/components/schemas/LeaseRenewalResult"}}}
    LeaseRenewalResult:
      description: "The result of one renewal. It contains either expires_in_ms or an error."
      type: object
      properties: {expires_in_ms: {type: integer}, error: {$ref: "#/components/schemas/Status"}}
    Status:
      type: object
      required: [code, message, details]
      properties: {code: {type: integer, description: "The gRPC status code."}, message: {type: string}, details: {type: array, items: {type: object}}}
    ReleaseResponse:
      type: object
      required: [released, settled, meters_settled]
      properties:
        released: {type: boolean, description: "True if this call released the lease. False if the lease had already been released or had expired."}
        settled: {type: boolean, description: "True if Sluice counted the actual cost, either in this call or in an earlier release of the same lease. False if an earlier release counted another cost."}
        meters_settled: {type: boolean, description: "True if Sluice counted the actual usage of the meters, either in this call or in an earlier release of the same lease. False if an earlier release counted other amounts."}
    UsageRequest:
      type: object
      properties: {organizations: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Organization"}}}
    Organization:
      description: "The organization object of a key lookup, in any form that a lookup accepts. The policy and the nodes' lookup caches win over the plan that it describes."
      type: object
      required: [id]
      properties:
        id: {type: string, minLength: 1, maxLength: 200}
        tier: {type: string, description: "The name of a tier in the policy."}
        limits: {type: string, description: "Custom limits in place of a tier, such as `=600/1m;20`."}
        renews_on: {type: integer, minimum: 0, maximum: 31, description: "The billing day. The default is the day on which the stored month ends, or else the 1st."}
        quota: {type: object, additionalProperties: {type: integer, minimum: 1, maximum: 1000000000}, description: "Monthly limits that replace the tier's, for `requests` and for meters."}
        status: {type: string, description: "`active`, `suspended` or `revoked`."}
        name: {type: string}
    UsageResponse:
      type: object
      required: [results]
      properties: {results: {type: array, items: {$ref: "#/components/schemas/UsageResult"}}}
    UsageResult:
      description: "The result for one organization. It contains either the usage or an error."
      type: object
      required: [id]
      properties: {id: {type: string}, usage: {$ref: "#/components/schemas/OrganizationUsage"}, error: {$ref: "#/components/schemas/Status"}}
    OrganizationUsage:
      type: object
      required: [tier, source, renews_on, status, name, windows, meters, runs_in_use, exactness, shadow]
      properties:
        tier: {type: string, description: "The value is empty if no tier is known. The windows are then the policy's kinds of calendar windows, without limits."}
        source: {$ref: "#/components/schemas/PlanSource"}
        renews_on: {type: integer, description: "The billing day. The value is 0 if the day isn't known, or if there is no monthly window."}
        status: {type: string, description: "`active`, `suspended` or `revoked`. The value is empty if the status isn't known."}
        name: {type: string}
        windows: {type: array, items: {$ref: "#/components/schemas/WindowUsage"}, description: "The windows that count requests."}
        meters: {type: object, additionalProperties: {$ref: "#/components/schemas/MeterUsage"}}
        runs_in_use: {type: integer}
        runs_limit: {type: integer, description: "The concurrency limit. The field is absent if no tier is known."}
        exactness: {$ref: "#/components/schemas/Exactness"}
        shadow: {type: boolean, description: "True if the tier is a dry run, whose limits deny nothing."}
    MeterUsage:
      type: object
      required: [windows]
      properties: {windows: {type: array, items: {$ref: "#/components/schemas/WindowUsage"}}}
    WindowUsage:
      type: object
      required: [calendar, per_ms, used]
      properties:
        calendar: {$ref: "#/components/schemas/Calendar"}
        per_ms: {type: integer}
        limit: {type: integer, description: "The field is absent if no tier is known."}
        used: {type: integer, description: "The count includes what runs in progress have reserved."}
        remaining: {type: integer, description: "The field is absent if no tier is known."}
        reset_unix: {type: string, format: int64, example: "1801440000", description: "When the period of a calendar window or a fixed window ends, or else when the remaining amount next increases, in Unix seconds. The field is absent if that time isn't known, and for an unused sliding window or a full token bucket."}
        reset_offset: {type: integer, description: "Present if reset_unix is exactly the end of a period, as in Decision."}
        refill: {$ref: "#/components/schemas/Refill"}
        fixed: {type: boolean, description: "Present and true if the window is fixed to the clock."}
    PlanSource:
      description: "Where the tier and the billing day come from. The value is PLAN_SOURCE_UNSPECIFIED if no tier is known."
      type: string
      enum: [PLAN_SOURCE_UNSPECIFIED, PLAN_SOURCE_POLICY, PLAN_SOURCE_LOOKUP, PLAN_SOURCE_REQUEST]
    Subject:
      type: string
      description: "Whether the key or its organization is the cause of a denial. The value is SUBJECT_UNSPECIFIED if the request was allowed, or if a limit denied a key that has no organization."
      enum: [SUBJECT_UNSPECIFIED, SUBJECT_KEY, SUBJECT_ORGANIZATION]
    Reason:
      description: "Why the request was denied. The value is REASON_UNSPECIFIED if the request was allowed."
      type: string
      enum: [REASON_UNSPECIFIED, REASON_RATE_LIMITED, REASON_CONCURRENCY_LIMITED, REASON_COST_EXCEEDS_LIMIT, REASON_KEY_UNKNOWN, REASON_KEY_REVOKED, REASON_KEY_SUSPENDED, REASON_TABLE_FULL, REASON_LOOKUP_PENDING, REASON_NOT_IN_PLAN]
    Calendar:
      description: "The period of a calendar window. The value is CALENDAR_UNSPECIFIED for a sliding window."
      type: string
      enum: [CALENDAR_UNSPECIFIED, CALENDAR_DAY, CALENDAR_MONTH]
    Exactness:
      type: string
      enum: [EXACTNESS_UNSPECIFIED, EXACTNESS_EXACT, EXACTNESS_RECOVERING, EXACTNESS_DEGRADED]
