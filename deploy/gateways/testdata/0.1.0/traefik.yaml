# What Traefik does with requests. traefik-static.yaml, which names this file, says how to start it.
http:
  routers:
    api:
      rule: PathPrefix(`/api/`)
      middlewares: [limit, tell, hide]
      service: api
    runs: # each takes a slot of its key; the API ends it with DELETE http://127.0.0.1:7080/v1/leases/ and its X-RateLimit-Lease
      rule: PathPrefix(`/api/runs/`)
      middlewares: [run, tell, hide]
      service: api
    # Routes may have a cost of their own, or a tier of the policy, once the middleware "token" has a token:
    # reports:
    #   rule: PathPrefix(`/api/reports/`)
    #   middlewares: [costs5, limit, tell, hide]
    #   service: api
    # partners:
    #   rule: PathPrefix(`/api/partners/`)
    #   middlewares: [enterprise, limit, tell, hide]
    #   service: api
    preflights: # of browsers, which have no key: the API answers them
      rule: PathPrefix(`/api/`) && Method(`OPTIONS`) && HeaderRegexp(`Access-Control-Request-Method`, `.`) && !HeaderRegexp(`Authorization`, `.`) && !HeaderRegexp(`X-Api-Key`, `.`)
      service: api
    limiter:
      entryPoints: [limiter]
      rule: Path(`/v1/auth`)
      middlewares: [answer, bound, token, again]
      service: nodes
  middlewares:
    strip: # a client's own count for nothing
      headers:
        customRequestHeaders: {X-Sluice-Tier: "", X-Sluice-Cost: "", X-Sluice-Token: ""}
    costs5: {headers: {customRequestHeaders: {X-Sluice-Cost: "5"}}}
    enterprise: {headers: {customRequestHeaders: {X-Sluice-Tier: enterprise}}}
    limit:
      forwardAuth:
        address: http://127.0.0.1:7077/v1/auth?deny_status=403&wait=200ms
        trustForwardHeader: false
        maxResponseBodySize: 65536
        authRequestHeaders: &ask [Authorization, X-Api-Key, X-Request-Id, X-Sluice-Tier, X-Sluice-Cost]
        # The API gets these from the node. Those that the node did not send are removed.
        # Add those of your meters, as X-RateLimit-Remaining-Search, here and to the names of the plugin ratelimitheaders.
        authResponseHeaders: &take [X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, RateLimit-Policy, RateLimit, X-RateLimit-Lease, X-Request-Id, X-Sluice-Tier, X-Sluice-Cost]
    run:
      forwardAuth:
        address: http://127.0.0.1:7077/v1/auth?deny_status=403&wait=200ms&lease=1&ttl=60s
        trustForwardHeader: false
        maxResponseBodySize: 65536
        authRequestHeaders: *ask
        authResponseHeaders: *take
    tell: # the client gets them too,
      plugin: {ratelimitheaders: {}}
    hide: # and none of the API's own
      headers:
        customResponseHeaders: {X-RateLimit-Limit: "", X-RateLimit-Remaining: "", X-RateLimit-Reset: "", RateLimit-Policy: "", RateLimit: "", X-Request-Id: ""}
    answer:
      plugin: {ratelimitanswers: {failOpen: true}} # without a decision requests pass (fail open); false: they get 503 (fail closed)
    # At most 1500 requests wait for all nodes, and further ones get no decision: overloaded nodes would answer all of them too late.
    # Take 500 for each node, and less if you have more than four gateways for each core of a node.
    bound: {inFlightReq: {amount: 1500}}
    token: {headers: {customRequestHeaders: {X-Sluice-Token: ""}}} # a line of the nodes' --http-token-file; the API does not see it
    again: # another node, if one does not answer or cannot decide
      retry: {attempts: 5, timeout: 1s, status: [502-504]}
  services:
    api:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:9000"}]
    nodes:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:7080"}, {url: "http://127.0.0.2:7080"}, {url: "http://127.0.0.3:7080"}]
        serversTransport: nodes
        healthCheck: {path: /readyz, interval: 1s, timeout: 300ms}
  serversTransports:
    nodes:
      forwardingTimeouts: {dialTimeout: 100ms, responseHeaderTimeout: 300ms}
      # TLS to the nodes, whose addresses above then begin with https:
      # serverName: sluice.internal
      # rootCAs: [ca.pem]
      # certificates: [{certFile: gateway.pem, keyFile: gateway.key}]
