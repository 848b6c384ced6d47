openapi: 3.1.0
info:
  title: Sluice for gateways over HTTP
  version: v1
  description: >-
    Asks a node whether a request or a run may pass. Times are in milliseconds where the name says so. Fields are those of
    the protobuf API in its JSON form: 64-bit numbers, such as reset_unix, are strings. The body of a request has at most
    1 MiB.
servers: [{url: /, description: The node that serves this file}]
paths:
  /v1/auth:
    get:
      operationId: auth
      summary: Decides a request by its headers, for forward-auth gateways
      description: A body is not read. A caller that shows a token may add a tier and a cost.
      security: &shown [{bearer: []}, {apiKey: []}, {bearer: [], token: []}, {apiKey: [], token: []}]
      parameters: &asked
        - {name: X-Sluice-Tier, in: header, schema: {type: string}, description: "The key's tier. It counts from callers with a token only"}
        - {name: X-Sluice-Cost, in: header, schema: {type: string, example: "1;tokens=2000"}, description: "Units of the windows, which those of up to 8 meters may follow: each 0 to 1000000000. They count from callers with a token only"}
        - {name: deny_status, in: query, schema: {type: string, enum: ["401", "403"]}, description: "The status of denials. What the client is to see is in X-RateLimit-Status and X-RateLimit-Body"}
        - {name: lease, in: query, schema: {type: string, enum: ["0", "1"]}, description: "1: the request is a run, and takes a slot"}
        - {name: wait, in: query, schema: {type: string, default: 1s}, description: "How long the node may take to decide, 10ms to 1s; then it answers 503. Any other value counts as 1s, and is logged"}
        - {name: ttl, in: query, schema: {type: string, default: 30s}, description: "How long the run's lease lives, 1s to 10m"}
        - {name: scoped, in: query, schema: {type: string, enum: ["0", "1"]}, description: "1: the key has the form KEY/SCOPE. It is counted as a whole, but has the tier and status of KEY"}
        - {name: X-Sluice-Scope, in: header, schema: {type: string}, description: "SCOPE, with scoped=1. A key that does not end in it is taken as it is"}
      responses: &decided
        "200":
          description: "The request may pass. Each meter of the cost that the tier limits has the first three headers too, as X-RateLimit-Limit-Tokens: also on a denial, and from /v1/check and /v1/acquire"
          headers:
            X-RateLimit-Limit: {$ref: "#/components/headers/Limit"}
            X-RateLimit-Remaining: {$ref: "#/components/headers/Remaining"}
            X-RateLimit-Reset: {$ref: "#/components/headers/Reset"}
            X-RateLimit-Lease: {schema: {type: string}, description: "The run's lease, with lease=1"}
        "400": {$ref: "#/components/responses/Error"}
        "401": {$ref: "#/components/responses/Unauthorized"}
        "403": {$ref: "#/components/responses/Error"}
        "422": {$ref: "#/components/responses/Error"}
        "429": {$ref: "#/components/responses/Later"}
        "503": {$ref: "#/components/responses/Later"}
    post:
      operationId: authPost
      summary: The same, for gateways that ask with POST
      description: A body is not read. A caller that shows a token may add a tier and a cost.
      security: *shown
      parameters: *asked
      responses: *decided
  /v1/leases/{id}:
    delete:
      operationId: endLease
      summary: Ends a run
      security: []
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "204": {description: "The lease has ended, now or before"}
        "404": {$ref: "#/components/responses/Error"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check:
    post:
      operationId: check
      summary: Decides a request; a denial is a result
      security: &trusted [{token: []}, {}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CheckRequest"}}}}
      responses:
        "200": {description: Decided, content: {application/json: {schema: {$ref: "#/components/schemas/CheckResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check/batch:
    post:
      operationId: checkBatch
      summary: Decides many requests, each by itself
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CheckBatchRequest"}}}}
      responses:
        "200": {description: "A result or an error for each, in their order", content: {application/json: {schema: {$ref: "#/components/schemas/CheckBatchResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/check/all:
    post:
      operationId: checkAll
      summary: Decides requests of several keys together; all are counted, or none is
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/CheckAllRequest"}}}}
      responses:
        "200": {description: Decided, content: {application/json: {schema: {$ref: "#/components/schemas/CheckAllResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/acquire:
    post:
      operationId: acquire
      summary: Takes a slot for a run
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/AcquireRequest"}}}}
      responses:
        "200": {description: Decided, content: {application/json: {schema: {$ref: "#/components/schemas/AcquireResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/acquire/all:
    post:
      operationId: acquireAll
      summary: Takes slots for runs of several keys, or none
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/AcquireAllRequest"}}}}
      responses:
        "200": {description: Decided, content: {application/json: {schema: {$ref: "#/components/schemas/AcquireAllResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/renew:
    post:
      operationId: renew
      summary: Extends leases, each by itself
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/RenewRequest"}}}}
      responses:
        "200": {description: A result or an error for each, content: {application/json: {schema: {$ref: "#/components/schemas/RenewResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/release:
    post:
      operationId: release
      summary: Ends a run
      security: *trusted
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ReleaseRequest"}}}}
      responses:
        "200": {description: Ended, content: {application/json: {schema: {$ref: "#/components/schemas/ReleaseResponse"}}}}
        "401": {$ref: "#/components/responses/Unauthorized"}
        default: {$ref: "#/components/responses/Error"}
  /v1/openapi.yaml:
    get:
      operationId: openapi
      summary: This file
      security: []
      responses: {"200": {description: This file, content: {application/yaml: {schema: {type: string}}}}}
  /readyz:
    get:
      operationId: ready
      summary: Whether the node decides, for the health checks of gateways
      security: []
      responses:
        "200": {description: It does, content: {text/plain: {schema: {type: string, const: "ok\n"}}}}
        "503": {description: "It does not, as while it joins or drains: the text says why", content: {text/plain: {schema: {type: string}}}}
  /healthcheck:
    get:
      operationId: healthcheck
      summary: The same as /readyz, for health checks that were written for envoyproxy/ratelimit
      security: []
      responses:
        "200": {description: The node decides, content: {text/plain: {schema: {type: string, const: OK}}}}
        "500": {description: "It does not: the text says why", content: {text/plain: {schema: {type: string}}}}
  /livez:
    get:
      operationId: live
      summary: Whether the process answers
      security: []
      responses: {"200": {description: It does, content: {text/plain: {schema: {type: string, const: "ok\n"}}}}}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: "The API key of the request that is decided"}
    apiKey: {type: apiKey, in: header, name: X-Api-Key, description: The same in another header}
    token: {type: apiKey, in: header, name: X-Sluice-Token, description: "A line of the node's --http-token-file. Without that file none is needed"}
  headers:
    Limit: {schema: {type: integer}, description: "Units of the binding window"}
    Remaining: {schema: {type: integer}, description: Units that would pass at once}
    Reset: {schema: {type: integer, format: int64}, description: "When remaining next grows, in Unix seconds"}
    RetryAfter: {schema: {type: integer, minimum: 1}, description: Seconds to wait}
    Challenge: {schema: {type: string}, description: How a key is to be shown}
  responses:
    Error:
      description: Refused, by the API contract
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Unauthorized:
      description: No key or token that is good
      headers: {WWW-Authenticate: {$ref: "#/components/headers/Challenge"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
    Later:
      description: Refused for a while, by the API contract
      headers: {Retry-After: {$ref: "#/components/headers/RetryAfter"}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
  schemas:
    Error:
      type: object
      required: [success, error, message]
      properties:
        success: {type: boolean, const: false}
        error: {type: string, description: "The code, such as rate_limit_exceeded"}
        message: {type: string}
    CheckRequest:
      type: object
      additionalProperties: false
      required: [key]
      properties:
        key: {type: string, minLength: 1, maxLength: 256}
        tier: {type: string, maxLength: 256, description: "or limits, as =60/1m,1000/1h;5;tokens=100000/1m, if the policy has call_limits"}
        cost: {type: integer, minimum: 0, maximum: 1000000000, description: "absent: 1; 0: count nothing, and beside meters do not ask the windows"}
        explain: {type: boolean}
        request_id: {type: string, description: "for the node's log, of a check in a batch"}
        meters: {type: object, maxProperties: 8, additionalProperties: {type: integer, minimum: 0, maximum: 1000000000}, description: "what the request takes of meters, in the same step"}
    CheckBatchRequest:
      type: object
      additionalProperties: false
      required: [checks]
      properties:
        checks: {type: array, maxItems: 100000, items: {$ref: "#/components/schemas/CheckRequest"}}
    CheckAllRequest:
      type: object
      additionalProperties: false
      required: [checks]
      properties:
        checks: {type: array, minItems: 1, maxItems: 8, items: {$ref: "#/components/schemas/CheckRequest"}, description: "each for another key"}
    AcquireRequest:
      type: object
      additionalProperties: false
      required: [key, run_id, ttl_ms]
      properties:
        key: {type: string, minLength: 1, maxLength: 256}
        tier: {type: string, maxLength: 256, description: "or limits, as =60/1m,1000/1h;5;tokens=100000/1m, if the policy has call_limits"}
        run_id: {type: string}
        task_id: {type: string}
        ttl_ms: {type: integer, minimum: 1000, maximum: 600000}
        request_cost: {type: integer, minimum: 0, maximum: 1000000000}
        attempt: {type: string, format: uint64, example: "7", description: "a random number for this acquisition, the same in each of its retries"}
        without_slot: {type: boolean, description: "a reservation: it takes request_cost units, at least 1 unless it has meters, and no slot"}
        meters: {type: object, maxProperties: 8, additionalProperties: {type: integer, minimum: 0, maximum: 1000000000}, description: "what the lease reserves of meters, in the same step"}
    AcquireAllRequest:
      type: object
      additionalProperties: false
      required: [runs]
      properties:
        runs: {type: array, minItems: 1, maxItems: 8, items: {$ref: "#/components/schemas/AcquireRequest"}, description: "each for another key"}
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
        limits: {type: string, maxLength: 256, description: "the tier of the acquisition, if that was limits, as =60/1m"}
    ReleaseRequest:
      type: object
      additionalProperties: false
      required: [lease_id]
      properties:
        lease_id: {type: string}
        cost: {type: integer, minimum: 0, maximum: 1000000000, description: "what the run really cost, in units; absent: what it took stays counted"}
        meters: {type: object, maxProperties: 8, additionalProperties: {type: integer, minimum: 0, maximum: 1000000000}, description: "what the run really used of meters; of others what it reserved stays counted"}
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
        allowed: {type: boolean, description: "true: all were counted; false: none was"}
        decisions: {type: array, items: {$ref: "#/components/schemas/Decision"}, description: "for each check, in their order: whether its own key lets it pass"}
        retry_after_ms: {type: integer, description: "the longest wait of the keys that denied; absent if waiting does not help one of them"}
    CheckResult:
      description: Either a decision or an error
      type: object
      properties: {decision: {$ref: "#/components/schemas/Decision"}, error: {$ref: "#/components/schemas/Status"}}
    Decision:
      type: object
      required: [allowed, limit, remaining, reset_unix, reset_after_ms, reason, exactness, windows, meters, denied_by, calendar_reset]
      properties:
        allowed: {type: boolean}
        limit: {type: integer, description: "of the binding window, in units; 0: the key has no tier that could be told"}
        remaining: {type: integer, description: units that would pass now}
        reset_unix: {type: string, format: int64, example: "1800000060", description: "when remaining next grows, in Unix seconds, as a decimal number in a string"}
        reset_after_ms: {type: integer}
        retry_after_ms: {type: integer, description: on denials that waiting helps}
        reason: {$ref: "#/components/schemas/Reason"}
        exactness: {$ref: "#/components/schemas/Exactness"}
        windows: {type: array, items: {$ref: "#/components/schemas/WindowState"}, description: "with explain, and if a limit denied a request with meters"}
        meters: {type: object, additionalProperties: {$ref: "#/components/schemas/MeterState"}, description: "for each meter that the request named"}
        denied_by: {type: string, description: "of a request with meters: the meter that denied it, or requests for the windows"}
        calendar_reset: {type: boolean, description: "whether reset_unix is the end of a calendar window's period, at 00:00 UTC"}
    MeterState:
      type: object
      required: [limit, remaining, reset_unix, reset_after_ms, reason, reserved, windows, calendar_reset]
      properties:
        limit: {type: integer, description: "of the binding window, in units; 0: the tier does not limit this meter"}
        remaining: {type: integer}
        reset_unix: {type: string, format: int64, example: "1800000060"}
        reset_after_ms: {type: integer}
        retry_after_ms: {type: integer, description: "if this meter denies, and waiting helps"}
        reason: {$ref: "#/components/schemas/Reason"}
        reserved: {type: integer, description: "with REASON_RATE_LIMITED: units that leases hold, and may give back"}
        windows: {type: array, items: {$ref: "#/components/schemas/WindowState"}}
        calendar_reset: {type: boolean}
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
        ends_unix: {type: string, format: int64, example: "1801440000", description: "when the period of a calendar window ends, in Unix seconds; 0 for a sliding window"}
    AcquireResponse:
      type: object
      required: [granted, lease_id, expires_in_ms, in_use, limit, reason, exactness, joined]
      properties:
        granted: {type: boolean}
        lease_id: {type: string, description: empty if denied}
        expires_in_ms: {type: integer}
        in_use: {type: integer}
        limit: {type: integer}
        retry_after_ms: {type: integer, description: on denials that waiting helps}
        reason: {$ref: "#/components/schemas/Reason"}
        exactness: {$ref: "#/components/schemas/Exactness"}
        decision: {$ref: "#/components/schemas/Decision", description: if request_cost or meters were given}
        joined: {type: boolean, description: "whether the run had its slot already, by another acquisition: then nothing more was taken"}
    AcquireAllResponse:
      type: object
      required: [granted, results]
      properties:
        granted: {type: boolean, description: "true: all leases were granted; false: nothing was taken"}
        results: {type: array, items: {$ref: "#/components/schemas/AcquireResponse"}, description: "for each run, in their order; without lease_id if granted is false"}
        retry_after_ms: {type: integer, description: "the longest wait of the keys that denied; absent if waiting does not help one of them"}
    RenewResponse:
      type: object
      required: [results]
      properties: {results: {type: array, items: {$ref: "#/components/schemas/LeaseRenewalResult"}}}
    LeaseRenewalResult:
      description: One of the two
      type: object
      properties: {expires_in_ms: {type: integer}, error: {$ref: "#/components/schemas/Status"}}
    Status:
      type: object
      required: [code, message, details]
      properties: {code: {type: integer, description: of gRPC}, message: {type: string}, details: {type: array, items: {type: object}}}
    ReleaseResponse:
      type: object
      required: [released, settled, meters_settled]
      properties:
        released: {type: boolean, description: "false: it was released before, or expired"}
        settled: {type: boolean, description: "whether the cost counts, by this call or by an earlier one"}
        meters_settled: {type: boolean, description: "the same for the meters"}
    Reason:
      description: REASON_UNSPECIFIED if it was allowed
      type: string
      enum: [REASON_UNSPECIFIED, REASON_RATE_LIMITED, REASON_CONCURRENCY_LIMITED, REASON_COST_EXCEEDS_LIMIT, REASON_KEY_UNKNOWN, REASON_KEY_REVOKED, REASON_KEY_SUSPENDED, REASON_TABLE_FULL, REASON_LOOKUP_PENDING]
    Calendar:
      description: CALENDAR_UNSPECIFIED for a sliding window
      type: string
      enum: [CALENDAR_UNSPECIFIED, CALENDAR_DAY, CALENDAR_MONTH]
    Exactness:
      type: string
      enum: [EXACTNESS_UNSPECIFIED, EXACTNESS_EXACT, EXACTNESS_RECOVERING, EXACTNESS_DEGRADED]
