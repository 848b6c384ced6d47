# Plugins for a route of Apache APISIX 3.14 or later. Replace the address in `uri` with one that
# leads to your nodes' HTTP port. APISIX doesn't retry calls, and doesn't check the nodes' health.
#
# If no node responds, clients get APISIX's own 503 page, without Retry-After.
plugins:
  forward-auth:
    uri: http://sluice.limits.svc:7080/v1/auth?wait=300ms
    timeout: 500
    status_on_error: 503
    # Never list an X-Sluice-* header here, because its value would come from the client.
    request_headers: [Authorization, X-Request-Id]
    # request_headers would send only the first of two X-Api-Key headers, while your API gets both.
    extra_headers:
      X-Api-Key: $http_x_api_key
      # If the nodes have --http-token-file, uncomment the next line and insert a token from that file.
      # Otherwise every request gets 503.
      # X-Sluice-Token: a-line-of-http-token-file
    # APISIX copies these headers only to denials. Add those of your meters.
    client_headers: [Content-Type, Cache-Control, Retry-After, X-Should-Retry, WWW-Authenticate,
      X-Request-Id, X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset]
    # For allowed requests, the headers go into the request, and response-rewrite copies them from there.
    upstream_headers: [X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset]
    # To fail open, uncomment this line. Nothing caps the requests that then pass unchecked.
    # The 503 of an overloaded node still reaches the client.
    # allow_degradation: true

  # This removes the client's own values. A client can still add one by writing X_RateLimit_Limit, which
  # changes no count. To prevent that, set nginx_config.http.underscores_in_headers to "off".
  proxy-rewrite:
    headers:
      remove: [X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset]

  # With `set` instead of `add`, denials would lose these headers.
  response-rewrite:
    headers:
      add:
        - "X-RateLimit-Limit: $http_x_ratelimit_limit"
        - "X-RateLimit-Remaining: $http_x_ratelimit_remaining"
        - "X-RateLimit-Reset: $http_x_ratelimit_reset"
        # These keep a shared cache from serving the response to anybody else.
        - "Cache-Control: private"
        - "Vary: Authorization, X-Api-Key"
      # CDNs would obey these headers instead of Cache-Control.
      remove: [CDN-Cache-Control, Cloudflare-CDN-Cache-Control, Surrogate-Control, Edge-Control]

  # APISIX can't send a header that has a control character, and takes that for an outage. If you fail
  # open without this plugin, any client can skip its limit in that way.
  fault-injection:
    abort:
      http_status: 400
      vars:
        - [[http_authorization, "~~", "[[:cntrl:]]"]]
        - [[http_x_api_key, "~~", "[[:cntrl:]]"]]
        - [[http_x_request_id, "~~", "[[:cntrl:]]"]]
