# Traefik's dynamic configuration for Sluice, with the routes, middlewares and services.
# traefik-static.yaml loads this file and explains how to start Traefik.
#
# Your API may serve /api/Reports, /api/reports.json and /api/reports;v=1 as /api/reports/. PathPrefix
# would miss these spellings, so the template "spellings" turns a path into a regular expression that
# matches all of them. Traefik reads the next line although it is a comment, so keep it.
# {{define "spellings"}}(?i)^{{trimSuffix "/" . | regexQuoteMeta | replace "/" `([/\\]|%2F|%5C|(;|%3B)[^/]*)+`}}([/\\.;]|%2F|%5C|%3B|$){{end}}
http:
  routers:
    # List your own authentication and CORS middlewares before "limit", and "retry" after "hide".
    api:
      rule: PathPrefix(`/api/`)
      middlewares: [limit, tell, hide]
      service: api
    # Each request to this route starts a run, which is a job that counts against the key's
    # concurrency limit. Your API gets the run's lease ID in the X-RateLimit-Lease header. When the
    # job is done, the API ends the run with DELETE http://127.0.0.1:7080/v1/leases/LEASE. Otherwise
    # the run expires after 60 s.
    runs:
      rule: PathRegexp(`{{template "spellings" "/api/runs/"}}`)
      middlewares: [run, tell, hide]
      service: api

    # A route can have its own cost or tier (a named set of limits). Nodes ignore the cost and the
    # tier unless you set a token in the "token" middleware below.
    # Two example routes:
    # reports:
    #   rule: PathRegexp(`{{template "spellings" "/api/reports/"}}`)
    #   middlewares: [costs5, limit, tell, hide]
    #   service: api
    # partners:
    #   rule: PathPrefix(`/api/partners/`) # raises the limits, so only the exact spelling
    #   middlewares: [enterprise, limit, tell, hide]
    #   service: api

    # Rejects other spellings of /api/, which could reach your API through a router without limits.
    respelled:
      rule: PathRegexp(`{{template "spellings" "/api/"}}`) && !PathPrefix(`/api/`)
      priority: 1000000
      middlewares: [not-found]
      service: noop@internal
    # Rejects a path if applications disagree about its segments. Such a path has a "." or ".."
    # segment that Traefik doesn't resolve, or a backslash or an encoded slash inside a ;parameter.
    ambiguous:
      rule: PathRegexp(`(?i)([/\\]|%2F|%5C)\.\.?([/\\;]|%2F|%5C|%3B|$)|;[^/]*(\\|%2F|%5C)`)
      priority: 1000000
      middlewares: [not-found]
      service: noop@internal

    limiter:
      entryPoints: [limiter]
      rule: Path(`/v1/auth`)
      priority: 1000000000 # no other router may answer in place of the nodes
      middlewares: [answer, bound, token, again, overload]
      service: nodes
      observability: {accessLogs: false}
  middlewares:
    # Removes the X-Sluice-* headers that a client sends, so that clients can't choose their own
    # tier or cost, or forge an entry in the access log.
    strip:
      headers:
        customRequestHeaders: {X-Sluice-Tier: "", X-Sluice-Cost: "", X-Sluice-Token: "", X-Sluice-Would-Deny: ""}
    not-found: {ipAllowList: {sourceRange: [0.0.0.0/32], rejectStatusCode: 404}} # allows no client
    costs5: {headers: {customRequestHeaders: {X-Sluice-Cost: "5"}}}
    enterprise: {headers: {customRequestHeaders: {X-Sluice-Tier: enterprise}}}
    limit: {chain: {middlewares: [limit-repeat, limit-ask]}}
    run: {chain: {middlewares: [run-repeat, run-ask]}}
    limit-ask:
      forwardAuth:
        address: &limit http://127.0.0.1:7077/v1/auth?deny_status=403&wait=200ms
        trustForwardHeader: false
        maxResponseBodySize: 65536
        authRequestHeaders: &ask [Authorization, X-Api-Key, X-Request-Id, X-Sluice-Tier, X-Sluice-Cost, Access-Control-Request-Method]
        # Traefik copies these headers from the node's response to the request for your API. If the
        # node didn't send one of the headers, Traefik removes that header from the request.
        #
        # To send clients the header of a meter (an extra counter), such as
        # X-RateLimit-Remaining-Search, add the header here. Also add it in lowercase to the "names"
        # list in plugins-local/src/ratelimitheaders/headers.go.
        authResponseHeaders: &take [X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, RateLimit-Policy, RateLimit, X-RateLimit-Lease, X-Request-Id, X-Sluice-Tier, X-Sluice-Cost, X-Sluice-Would-Deny]
    run-ask:
      forwardAuth:
        address: &run http://127.0.0.1:7077/v1/auth?deny_status=403&wait=200ms&lease=1&ttl=60s
        trustForwardHeader: false
        maxResponseBodySize: 65536
        authRequestHeaders: *ask
        authResponseHeaders: *take
    # These middlewares remember that a key has used up its limit, and deny the key's next requests
    # themselves. A flood from that key then doesn't reach forwardAuth or the nodes. If you
    # add your own forwardAuth for Sluice, chain such a middleware before it, with the same URL.
    limit-repeat: {plugin: {ratelimitanswers: {repeatDenialsOf: *limit}}}
    run-repeat: {plugin: {ratelimitanswers: {repeatDenialsOf: *run}}}
    # Copies the node's rate limit headers to the response, and makes it private. It also drops request
    # headers with names such as X_Api_Key, which some APIs read as X-Api-Key.
    tell:
      plugin: {ratelimitheaders: {}}
    # Removes the API's versions of these headers, so that the client doesn't get duplicates.
    hide:
      headers:
        customResponseHeaders: {X-RateLimit-Limit: "", X-RateLimit-Remaining: "", X-RateLimit-Reset: "", RateLimit-Policy: "", RateLimit: "", X-Request-Id: ""}
    answer:
      plugin:
        ratelimitanswers:
          # What Traefik does with a request when it gets no decision from the nodes:
          # - true: forward the request to the API (fail open), up to the allowance below.
          # - false: return 503 (fail closed).
          failOpen: true
          # The fail-open allowance limits how many requests Traefik forwards without a decision,
          # for each API key and for all keys together. Requests beyond the allowance get 503. The
          # rates are in requests per second. If you remove this line, Traefik fails open without
          # any limit.
          allowance: {keyRate: 10, keyBurst: 20, totalRate: 1000, totalBurst: 1000}
    # Caps the in-flight calls to all nodes together, so that Traefik reuses a limited pool of
    # connections. Requests beyond the cap fail open or closed, according to failOpen. Set the cap
    # to 500 times the number of nodes.
    bound: {inFlightReq: {amount: 1500}}
    # If the nodes have --http-token-file, insert a token from that file. Otherwise every request
    # gets 503. Traefik doesn't forward the token to your API.
    token: {headers: {customRequestHeaders: {X-Sluice-Token: ""}}}
    # Retries the call on another node if a node doesn't respond or can't decide. The request still
    # counts once, because "answer" adds an idempotency key and calls /v1/idempotent-auth. Keep
    # /v1/auth in the forwardAuth addresses.
    again:
      # Calls to the nodes have no body. Without maxRequestBodyBytes, Traefik would still allocate a
      # 2 MiB buffer for each call.
      retry: {attempts: 5, timeout: 1s, status: [502-504], maxRequestBodyBytes: 64}
    # Stops "again" from retrying a call that an overloaded node has rejected, which would add to
    # the load. It also stops retries when the retry budget is used up.
    overload: {plugin: {ratelimitanswers: {stopOverloadRetries: true}}}
  services:
    api:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:9000"}]
    nodes:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:7080"}, {url: "http://127.0.0.2:7080"}, {url: "http://127.0.0.3:7080"}]
        serversTransport: nodes
        # A slow node fails this check. If you list only one node of a cluster, check /livez instead.
        healthCheck: {path: /readyz, interval: 1s, timeout: 300ms}
  serversTransports:
    nodes:
      # Keep responseHeaderTimeout above wait=200ms in the forwardAuth addresses.
      forwardingTimeouts: {dialTimeout: 100ms, responseHeaderTimeout: 300ms}
      maxIdleConnsPerHost: 500 # by default, Traefik closes all but two idle connections to a node
      # For TLS to the nodes, change their URLs above to https:// and uncomment these lines:
      # serverName: sluice.internal
      # rootCAs: [ca.pem]
      # certificates: [{certFile: gateway.pem, keyFile: gateway.key}]
