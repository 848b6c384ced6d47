# A sample Envoy configuration that rate limits /api/ with Sluice. Envoy calls a Sluice node for
# each request, and forwards only the allowed requests to your API. You need Envoy 1.36 or later.
#
# The file works unchanged with three nodes and an API on this machine:
#
#   envoy -c envoy.yaml
#
# For your own setup, change these addresses:
# - In the cluster "sluice", list the --grpc addresses of your nodes. You can also use a single DNS
#   name that resolves to all nodes.
# - In the cluster "app", set the address of your API.
# - In the listener "api", set the address that Envoy should listen on.
# - If your API is not under /api/, change both limited_prefixes and the routes.
#
# To find the other options, search this file for "fail open", "TLS", "cost" and "gRPC API".
#
# Each request to /api/runs/ also starts a run, which is a job that counts against the key's
# concurrency limit. Your API gets the run's lease ID in the X-RateLimit-Lease header. When the job
# is done, the API ends the run with DELETE http://127.0.0.1:7080/v1/leases/LEASE. Otherwise the run
# expires after the route's ttl.
static_resources:
  listeners:
    - name: api
      address: {socket_address: {address: 127.0.0.1, port_value: 8080}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: api
                # This setting assumes that clients connect directly to Envoy. If another proxy is
                # in front of Envoy, also set xff_num_trusted_hops.
                use_remote_address: true
                # Normalize paths, so that a client can't avoid the cost of /api/reports/ by
                # requesting /api//reports/.
                normalize_path: true
                merge_slashes: true
                upgrade_configs: [{upgrade_type: websocket}]
                preserve_external_request_id: true
                # To log who a dry run (shadow: true) would have denied, uncomment this block:
                # access_log:
                #   - name: envoy.access_loggers.stdout
                #     typed_config:
                #       "@type": type.googleapis.com/envoy.extensions.access_loggers.stream.v3.StdoutAccessLog
                #       log_format:
                #         text_format_source: # with the rate limit filter, use envoy.filters.http.ratelimit:would_deny
                #           inline_string: "%START_TIME% %REQ(x-request-id)% %RESPONSE_CODE% %DYNAMIC_METADATA(envoy.filters.http.ext_authz:would_deny)%\n"

                # Formats Envoy's own errors on limited paths as JSON, as described in docs/contract.md.
                local_reply_config:
                  mappers:
                    # Return 503 when no node made a decision, and Envoy either fails closed or has used
                    # up the fail-open allowance.
                    - filter:
                        and_filter:
                          filters:
                            - &limited
                              metadata_filter:
                                matcher: {filter: sluice, path: [{key: limited}], value: {bool_match: true}}
                                match_if_key_not_found: false
                            - {status_code_filter: {comparison: {op: EQ, value: {default_value: 503, runtime_key: none}}}}
                            - or_filter:
                                filters:
                                  - {response_flag_filter: {flags: [UAEX, RLSE]}}
                                  - extension_filter:
                                      name: envoy.access_loggers.extension_filters.cel
                                      typed_config:
                                        "@type": type.googleapis.com/envoy.extensions.access_loggers.filters.cel.v3.ExpressionFilter
                                        expression: response.code_details == 'local_rate_limited'
                      headers_to_add:
                        - {header: {key: retry-after, value: "30"}, append_action: ADD_IF_ABSENT}
                        - {header: {key: cache-control, value: no-store}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
                      body_format_override:
                        content_type: application/json
                        text_format_source:
                          inline_string: '{"success":false,"error":"service_unavailable","message":"The service is at capacity or under maintenance. Please try again in a minute."}'
                    - filter:
                        and_filter:
                          filters:
                            - *limited
                            - {response_flag_filter: {flags: [UH, UF, UO, UT, UC, UR, URX, UPE, LR]}}
                      status_code: 502 # the API is unreachable or doesn't respond
                      body_format_override:
                        content_type: application/json
                        text_format_source:
                          inline_string: '{"success":false,"error":"upstream_error","message":"A service that this request depends on has failed. Please try again shortly."}'
                http_filters:
                  # Selects the requests to limit. The next two filters and the mappers above leave all
                  # other requests alone. It also rejects ambiguous paths, and stores each path's canonical
                  # form for the routes. Keep this filter first.
                  - name: sluice.select
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                      default_source_code:
                        inline_string: |
                          -- The paths to limit, as clients send them.
                          local limited_prefixes = {"/api/"}

                          local function is_limited(path)
                            for _, prefix in ipairs(limited_prefixes) do
                              if path:sub(1, #prefix) == prefix:lower() then return true end
                            end
                            return false
                          end

                          local function decode_ascii(hex)
                            local code = tonumber(hex, 16)
                            if code > 32 and code < 127 then return string.char(code) end
                          end

                          -- Returns the path in the form that all of its spellings share: decoded, in lower
                          -- case, without ;parameters and with a slash at the end. Backslashes and repeated
                          -- slashes count as one slash. Bytes outside of ASCII stay encoded.
                          local function canonical(sent)
                            local path = sent:gsub("[\128-\255]", function(c) return ("%%%02x"):format(c:byte()) end)
                            path = path:gsub("%%(%x%x)", decode_ascii):lower() .. "/"
                            return (path:gsub(";[^/\\]*", ""):gsub("[/\\]+", "/"))
                          end

                          -- Turns /api/reports.json/ into /api/reports/.
                          local function without_extension(path)
                            local folder, name = path:match("^(.*/)([^/]+)/$")
                            if not folder then return path end
                            return folder .. name:match("^.[^.]*") .. "/"
                          end

                          -- Applications disagree about the segments of a path that has a "." or ".."
                          -- segment, or a backslash or an encoded slash inside a ;parameter.
                          local function is_ambiguous(sent, path)
                            for parameter in sent:lower():gmatch(";[^/]*") do
                              if parameter:find("\\") or parameter:find("%%2f") or parameter:find("%%5c") then return true end
                            end
                            return path:find("/%.%.?/") ~= nil
                          end

                          local function reject(request)
                            request:respond({[":status"] = "400", ["content-type"] = "application/json"},
                              '{"success":false,"error":"invalid_request","message":"The request is not well formed."}')
                          end

                          -- CORS preflight requests have no API key, so they pass without a call to a node.
                          local function is_preflight(headers)
                            return headers:get(":method") == "OPTIONS" and headers:get("access-control-request-method") ~= nil
                              and not headers:get("authorization") and not headers:get("x-api-key")
                          end

                          -- Some APIs read X_Api_Key as X-Api-Key, so a client could use such a name to send
                          -- the API a key that was not counted.
                          local function drop_reserved(headers)
                            local names = {"x-ratelimit-lease"}
                            for name in pairs(headers) do
                              if name:find("[_.]") or name:find("^x%-sluice%-") then names[#names + 1] = name end
                            end
                            for _, name in ipairs(names) do headers:remove(name) end
                          end

                          function envoy_on_request(request)
                            local headers, metadata = request:headers(), request:streamInfo():dynamicMetadata()
                            headers:remove("x-envoy-auth-failure-mode-allowed")
                            local sent = (headers:get(":path") or ""):match("^[^?]*")
                            local path = canonical(sent)
                            if is_ambiguous(sent, path) then return reject(request) end
                            local endpoint = without_extension(path)
                            metadata:set("sluice", "path", path)
                            metadata:set("sluice", "endpoint", endpoint)
                            if not is_limited(path) and not is_limited(endpoint) then return metadata:set("sluice", "skip", true) end
                            metadata:set("sluice", "limited", true)
                            request:clearRouteCache() -- routes can now match the metadata
                            if is_preflight(headers) then metadata:set("sluice", "skip", true) end
                            if headers:get("authorization") or headers:get("x-api-key") then metadata:set("sluice", "keyed", true) end
                            if headers:get("origin") then metadata:set("sluice", "browser", true) end
                            drop_reserved(headers)
                            local id = headers:get("x-request-id") or ""
                            if #id > 128 or not id:find("^[%w._-]+$") then
                              headers:replace("x-request-id", request:timestampString(EnvoyTimestampResolution.MICROSECOND) .. "-" .. math.random(1e9))
                            end
                          end

                          -- Envoy reports a 429 to gRPC clients as UNAVAILABLE, which invites retries, with the
                          -- JSON body as the message. This gives them RESOURCE_EXHAUSTED and the wait instead.
                          local function set_grpc_status(headers)
                            if not headers:get("grpc-status") or headers:get("x-envoy-upstream-service-time") then return end
                            local code, message = (headers:get("grpc-message") or ""):match('^{"success":false,"error":"([%w_]+)","message":"(.*)"}')
                            local wait = tonumber(headers:get("retry-after") or "")
                            if message then headers:replace("grpc-message", message) end
                            local own_429_body = not code and wait and headers:get("x-ratelimit-limit")
                            if code == "rate_limit_exceeded" or code == "validation_error" or own_429_body then
                              headers:replace("grpc-status", "8")
                              headers:replace("grpc-retry-pushback-ms", wait and wait <= 120 and wait * 1000 or -1) -- -1: don't retry
                            end
                          end

                          -- The client gets the API's three X-RateLimit headers instead of Sluice's on the API's own
                          -- 429, and during a dry run if the API sends any of them. sluice.api_limits has saved them.
                          local function restore_api_limits(headers, metadata)
                            local saved = metadata:get("sluice.api_limits")
                            local authz, ratelimit = metadata:get("envoy.filters.http.ext_authz"), metadata:get("envoy.filters.http.ratelimit")
                            local is_dry_run = authz and authz.dry_run or ratelimit and ratelimit.dry_run
                            local is_api_429 = headers:get(":status") == "429" and headers:get("x-envoy-upstream-service-time")
                            if not (is_api_429 or is_dry_run and saved) then return end
                            for _, name in ipairs({"x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"}) do
                              headers:remove(name)
                              if saved and saved[name] then headers:add(name, saved[name]) end
                            end
                          end

                          -- Keeps a shared cache from serving the response to anybody else. A node has already
                          -- added to Cache-Control and Vary, unless Envoy has failed open.
                          local function make_private(headers)
                            local caching = headers:get("cache-control") or ""
                            if caching ~= "no-store" and not caching:find("private$") then
                              headers:add("cache-control", "private")
                              headers:add("vary", "Authorization, X-Api-Key")
                            end
                            -- CDNs obey these headers instead of Cache-Control.
                            for _, name in ipairs({"cdn-cache-control", "cloudflare-cdn-cache-control", "surrogate-control", "edge-control"}) do
                              headers:remove(name)
                            end
                          end

                          function envoy_on_response(response)
                            local metadata = response:streamInfo():dynamicMetadata():get("sluice")
                            if metadata and metadata.limited then
                              local headers = response:headers()
                              set_grpc_status(headers)
                              restore_api_limits(headers, response:streamInfo():dynamicMetadata())
                            end
                            if metadata and metadata.keyed then make_private(response:headers()) end
                            -- Scripts that may read a response (CORS) may also read its rate limit headers.
                            if metadata and metadata.browser then
                              response:headers():add("access-control-expose-headers", "X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, RateLimit, RateLimit-Policy, Retry-After, X-Should-Retry, X-Request-Id")
                            end
                          end
                  # Put your own filters for CORS and authentication here.
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      transport_api_version: V3
                      filter_enabled_metadata: {filter: sluice, path: [{key: skip}], value: {bool_match: true}, invert: true}
                      # What Envoy does with a request when it gets no decision from the nodes:
                      # - false: return 503 (fail closed).
                      # - true: forward the request to the API (fail open), up to the allowance in the
                      #   next filter.
                      failure_mode_allow: false
                      failure_mode_allow_header_add: true # marks fail-open requests for the next filter
                      status_on_error: {code: ServiceUnavailable}
                      encode_raw_headers: true # otherwise Envoy alters keys that are not valid UTF-8
                      allowed_headers: # send only the headers that a node needs
                        patterns: [{exact: authorization}, {exact: x-api-key}, {exact: x-request-id}, {exact: traceparent}, {exact: tracestate}]
                      grpc_service:
                        timeout: 1s # the total for all attempts
                        envoy_grpc: {cluster_name: sluice}
                        # These headers configure Envoy's retries, because retry_policy has no effect on
                        # this call. Don't turn on hedging. A node would take the canceled try for a client
                        # that has left, and release its lease.
                        initial_metadata:
                          - {key: x-envoy-retry-on, value: "reset,connect-failure,refused-stream"}
                          - {key: x-envoy-retry-grpc-on, value: "unavailable,deadline-exceeded,cancelled"}
                          - {key: x-envoy-max-retries, value: "5"} # a retry may go to the same node
                          - {key: x-envoy-upstream-rq-per-try-timeout-ms, value: "300"}
                          # Makes a retried check count once. Nodes recognize a retry by the random ID
                          # that Envoy gives each request, which clients can't choose.
                          - {key: x-sluice-idempotent, value: "1"}
                  # The fail-open allowance limits how many requests Envoy forwards without a decision,
                  # if you fail open. Requests beyond the allowance get 503. Without this filter, a
                  # customer could then bypass its limit by overloading Envoy or the nodes.
                  #
                  # tokens_per_fill is the rate per second, and max_tokens is the burst. Each Envoy
                  # instance counts separately.
                  - name: envoy.filters.http.local_ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                      stat_prefix: allowance
                      # Envoy checks the bucket with the lower rate first, so a request that exceeds its
                      # key's allowance doesn't count toward the total.
                      descriptors:
                        - entries: [{key: undecided, value: "true"}, {key: key}] # for each API key
                          token_bucket: {max_tokens: 20, tokens_per_fill: 10, fill_interval: 1s}
                        - entries: [{key: undecided, value: "true"}] # for all keys together
                          token_bucket: {max_tokens: 1000, tokens_per_fill: 1000, fill_interval: 1s}
                      # Envoy tracks up to this many keys, and drops the least recently used key when it
                      # needs room.
                      max_dynamic_descriptors: 10000
                      always_consume_default_token_bucket: false
                      filter_enabled: {default_value: {numerator: 100}}
                      filter_enforced: {default_value: {numerator: 100}}
                      status: {code: ServiceUnavailable}
                      rate_limits:
                        - actions:
                            - request_headers: {header_name: x-envoy-auth-failure-mode-allowed, descriptor_key: undecided}
                        - actions:
                            - request_headers: {header_name: x-envoy-auth-failure-mode-allowed, descriptor_key: undecided}
                            - extension:
                                name: envoy.rate_limit_descriptors.expr
                                typed_config:
                                  "@type": type.googleapis.com/envoy.extensions.rate_limit_descriptors.expr.v3.Descriptor
                                  descriptor_key: key
                                  # This expression extracts the API key from Authorization or X-Api-Key the same way
                                  # as a node does. All invalid and non-ASCII keys share one allowance named "no key",
                                  # which can't be a real key.
                                  text: |
                                    'authorization' in request.headers && request.headers.authorization.matches(r'(?i)^[\s\x85\pZ]*bearer[\s\x85\pZ]')
                                      && !(size(request.headers.authorization) > 263 && request.headers.authorization.matches(r'^\w+ [\w.~+/=-]+$'))
                                      ? (request.headers.authorization.matches(r'^\W*\w+[\s\x85\pZ]+[!-+\--~]+[\s\x85\pZ]*$')
                                          && size(re.extract(request.headers.authorization, r'([!-~]+)[^!-~]*$', r'\1')) <= 256
                                          && (!('x-api-key' in request.headers) || request.headers['x-api-key'] == ''
                                            || request.headers['x-api-key'] == re.extract(request.headers.authorization, r'([!-~]+)[^!-~]*$', r'\1'))
                                        ? re.extract(request.headers.authorization, r'([!-~]+)[^!-~]*$', r'\1') : 'no key')
                                      : ('x-api-key' in request.headers && request.headers['x-api-key'].matches(r'^[!-+\--~]+$')
                                          && size(request.headers['x-api-key']) <= 256
                                        ? request.headers['x-api-key'] : 'no key')

                  # Alternative 1: Envoy's rate limit service. This filter is easier to combine with
                  # other kinds of rate limits, but it has these drawbacks:
                  # - There is no fail-open allowance, because Envoy doesn't mark the requests that
                  #   got no decision. If you fail open, a client can bypass its limit with a flood.
                  # - Every denial is a 429.
                  # - The filter reads the key only from X-Api-Key. Requests without that header are
                  #   not limited.
                  # - The filter ignores limited_prefixes, and applies to all routes.
                  # Leave enable_x_ratelimit_headers off. Envoy would send the reset time as seconds
                  # from now, but Sluice's headers use a Unix timestamp.
                  # To limit API keys this way, replace the two filters above with this filter:
                  # - name: envoy.filters.http.ratelimit
                  #   typed_config:
                  #     "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                  #     domain: api
                  #     failure_mode_deny: true # set to false to fail open
                  #     status_on_error: {code: ServiceUnavailable}
                  #     rate_limited_as_resource_exhausted: true # for gRPC clients
                  #     timeout: 1s
                  #     rate_limits: [{actions: [{request_headers: {header_name: x-api-key, descriptor_key: api_key}}]}]
                  #     rate_limit_service:
                  #       transport_api_version: V3
                  #       grpc_service:
                  #         envoy_grpc: {cluster_name: sluice}
                  #         initial_metadata: # retry only calls that no node has received, or they could count twice
                  #           - {key: x-envoy-retry-on, value: "connect-failure,refused-stream,reset-before-request"}
                  #           - {key: x-envoy-max-retries, value: "5"}

                  # Alternative 2: rules in the format of envoyproxy/ratelimit. These rules limit any
                  # descriptors, such as client addresses or paths, so requests need no API key. Start
                  # the nodes with --envoy-config and a rule file such as ratelimit.yaml.
                  # To use such rules, replace the two active filters above with this filter:
                  # - name: envoy.filters.http.ratelimit
                  #   typed_config:
                  #     "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                  #     domain: shop
                  #     failure_mode_deny: true # set to false to fail open
                  #     status_on_error: {code: ServiceUnavailable}
                  #     rate_limited_as_resource_exhausted: true # for gRPC clients
                  #     timeout: 1s
                  #     rate_limits:
                  #       - {actions: [{remote_address: {}}]}
                  #       # sluice.select gives all spellings of a path one value, such as /api/reports/a/ for
                  #       # /api/Reports/A.json?n=1. Write the paths in your rules in that form.
                  #       - {actions: [{metadata: {descriptor_key: path, metadata_key: {key: sluice, path: [{key: endpoint}]}}}]}
                  #     rate_limit_service:
                  #       transport_api_version: V3
                  #       grpc_service:
                  #         envoy_grpc: {cluster_name: sluice}
                  #         initial_metadata: # retry only calls that no node has received, or they could count twice
                  #           - {key: x-envoy-retry-on, value: "connect-failure,refused-stream,reset-before-request"}
                  #           - {key: x-envoy-max-retries, value: "5"}

                  # Takes the API's own rate limit headers out of its responses, so that the client gets no
                  # duplicates, and saves them for sluice.select. Keep this filter below the one that calls
                  # the nodes, so that it sees the response before Sluice's headers are added.
                  - name: sluice.api_limits
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                      default_source_code:
                        inline_string: |
                          function envoy_on_response(response)
                            local headers, metadata = response:headers(), response:streamInfo():dynamicMetadata()
                            local request = metadata:get("sluice")
                            local is_from_api = headers:get("x-envoy-upstream-service-time") -- denials pass here too
                            if not (request and request.limited and is_from_api) then return end
                            for _, name in ipairs({"x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset"}) do
                              local value = headers:get(name)
                              if value then metadata:set("sluice.api_limits", name, value) end
                              headers:remove(name)
                            end
                            headers:remove("ratelimit")
                            headers:remove("ratelimit-policy")
                          end
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                route_config:
                  virtual_hosts:
                    - name: api
                      domains: ["*"]
                      request_headers_to_remove: [x-envoy-auth-failure-mode-allowed]
                      routes:
                        # Your API may serve /api/Runs, /api/runs.json and /api/runs;v=1 as /api/runs/. A
                        # prefix would miss these spellings, so match the canonical path, in lower case.
                        - match:
                            prefix: /
                            dynamic_metadata: [{filter: sluice, path: [{key: path}], value: {string_match: {safe_regex: {regex: "/api/runs[/.].*"}}}}]
                          route: {cluster: app, timeout: 0s}
                          response_headers_to_add: &request_id
                            - {header: {key: x-request-id, value: "%REQ(x-request-id)%"}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
                          typed_per_filter_config:
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              check_settings: {context_extensions: {lease: "1", ttl: 60s}}
                        # A route can have its own cost or tier (a named set of limits).
                        # Two example routes:
                        # - match:
                        #     prefix: /
                        #     dynamic_metadata: [{filter: sluice, path: [{key: path}], value: {string_match: {safe_regex: {regex: "/api/reports[/.].*"}}}}]
                        #   route: {cluster: app, timeout: 0s}
                        #   response_headers_to_add: *request_id
                        #   typed_per_filter_config:
                        #     envoy.filters.http.ext_authz:
                        #       "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                        #       check_settings: {context_extensions: {cost: "5"}}
                        # - match: {prefix: /api/partners/} # raises the limits, so only the exact spelling
                        #   route: {cluster: app, timeout: 0s}
                        #   response_headers_to_add: *request_id
                        #   typed_per_filter_config:
                        #     envoy.filters.http.ext_authz:
                        #       "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                        #       check_settings: {context_extensions: {tier: enterprise}}
                        - match: {prefix: /api/}
                          route: {cluster: app, timeout: 0s} # no timeout, so that event streams can stay open
                          response_headers_to_add: *request_id
                        # For a gRPC API, add its package to limited_prefixes, and uncomment the cluster
                        # grpc_app and this route:
                        # - match: {prefix: /shop., grpc: {}}
                        #   route: {cluster: grpc_app, timeout: 0s, idle_timeout: 0s} # so that streams can stay open
                        #   response_headers_to_add: *request_id
  clusters:
    - name: sluice
      type: STRICT_DNS
      # Prefer IPv4. "localhost" often also resolves to ::1, where the nodes may not be listening.
      dns_lookup_family: V4_PREFERRED
      # A node counts as down after two failed checks in a row. With a threshold of 1, a single slow
      # check on a busy machine could remove the last healthy node. Keep no_traffic_interval short,
      # because by default Envoy waits 60 s before the second check.
      health_checks:
        - timeout: 0.3s
          interval: 0.5s
          no_traffic_interval: 0.5s
          unhealthy_threshold: 2
          healthy_threshold: 1
          # Tells the node which address Envoy is checking. A slow node passes the check for an
          # address that all nodes share, such as a Kubernetes Service.
          grpc_health_check:
            initial_metadata: [{header: {key: x-sluice-address, value: "%UPSTREAM_HOST%"}}]
      # A slow node fails that check. If you list only one node of a cluster, change 0 to 50.
      common_lb_config: {healthy_panic_threshold: {value: 0}} # never call nodes that are known to be down
      # max_requests caps the in-flight calls to all nodes together, so that requests don't pile up
      # in Envoy while the nodes hang. Requests beyond the cap fail open or closed, according to
      # failure_mode_allow.
      circuit_breakers:
        thresholds:
          - max_requests: 1000
            max_pending_requests: 100000
            # Limits the share of in-flight calls that are retries. Envoy's defaults are too low
            # for a failover, during which the waiting calls far outnumber the fast ones. If the
            # counter upstream_rq_retry_overflow rises when one node fails, raise the minimum.
            retry_budget: {budget_percent: {value: 60}, min_retry_concurrency: 500}
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          # Pings close the connection to a hung node. Behind a single address, such as a Kubernetes
          # Service, the health checks may reach another node and never notice. Nodes allow one ping
          # every 10 s.
          explicit_http_config: {http2_protocol_options: {connection_keepalive: {interval: 11s, timeout: 2s}}}
          # Stops Envoy from retrying a call that an overloaded node has rejected, which would add to
          # the load. Envoy doesn't retry a response that has the header x-envoy-ratelimited.
          http_filters:
            - name: sluice.overload
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.http.lua.v3.Lua
                default_source_code:
                  inline_string: |
                    -- Numbers the tries. An overloaded node prefers retries, because the customer may
                    -- already have paid for the first try.
                    function envoy_on_request(request)
                      local headers = request:headers()
                      headers:replace("x-envoy-attempt-count", (tonumber(headers:get("x-envoy-attempt-count") or "") or 0) + 1)
                    end

                    function envoy_on_response(response)
                      local headers = response:headers()
                      if headers:get("grpc-message") == "the node is overloaded: nothing was decided" then
                        headers:replace("x-envoy-ratelimited", "true")
                      end
                    end
            - name: envoy.filters.http.upstream_codec
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec
      # For TLS to the nodes, uncomment this block. Nodes accept only TLS 1.3.
      # transport_socket:
      #   name: envoy.transport_sockets.tls
      #   typed_config:
      #     "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
      #     sni: sluice.internal
      #     common_tls_context:
      #       tls_params: {tls_maximum_protocol_version: TLSv1_3}
      #       tls_certificates: [{certificate_chain: {filename: gateway.pem}, private_key: {filename: gateway.key}}]
      #       validation_context:
      #         trusted_ca: {filename: ca.pem}
      #         match_typed_subject_alt_names: [{san_type: DNS, matcher: {exact: sluice.internal}}]
      load_assignment:
        cluster_name: sluice
        endpoints:
          - lb_endpoints:
              - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 7070}}}
              - endpoint: {address: {socket_address: {address: 127.0.0.2, port_value: 7070}}}
              - endpoint: {address: {socket_address: {address: 127.0.0.3, port_value: 7070}}}
    - name: app
      type: STRICT_DNS
      dns_lookup_family: V4_PREFERRED
      load_assignment:
        cluster_name: app
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9000}}}}]}]
    # The cluster for a gRPC API:
    # - name: grpc_app
    #   type: STRICT_DNS
    #   dns_lookup_family: V4_PREFERRED
    #   typed_extension_protocol_options:
    #     envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
    #       "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
    #       explicit_http_config: {http2_protocol_options: {}}
    #   load_assignment:
    #     cluster_name: grpc_app
    #     endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9000}}}}]}]
