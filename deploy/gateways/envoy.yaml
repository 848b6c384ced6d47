# Envoy asks Sluice before each request to /api/. It runs as it is, before nodes and an API on this machine:
#
#   envoy -c envoy.yaml
#
# Replace the addresses of the nodes (--grpc) in the cluster "sluice", that of the API in the cluster "app", and the listener's. Names
# work too; one that stands for all nodes is enough. Search for "fail open", "TLS" and "cost" for what else there is to choose.
# Needs Envoy 1.36.
#
# A request to /api/runs/ is a run too: it takes one of its key's slots, and the API gets the run's lease in X-RateLimit-Lease. The
# API ends it with DELETE http://127.0.0.1:7080/v1/leases/LEASE; else it ends by itself, after ttl.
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
                use_remote_address: true # clients connect to this Envoy; behind another proxy see xff_num_trusted_hops
                normalize_path: true # or /api//reports/ would be cheaper than /api/reports/
                merge_slashes: true
                common_http_protocol_options: {headers_with_underscores_action: DROP_HEADER} # to some APIs X_Api_Key is X-Api-Key
                upgrade_configs: [{upgrade_type: websocket}]
                preserve_external_request_id: true
                early_header_mutation_extensions:
                  - name: envoy.http.early_header_mutation.header_mutation
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.http.early_header_mutation.header_mutation.v3.HeaderMutation
                      mutations:
                        - remove_on_match: {key_matcher: {prefix: x-sluice-}} # these are for gateways, not for their clients
                        - remove: x-ratelimit-lease
                        - remove: x-envoy-auth-failure-mode-allowed
                        # A client's own id stays if it is valid. Else there is none, and Envoy makes one.
                        - append:
                            header:
                              key: x-sluice-id
                              value: "%CEL(size(request.headers['x-request-id']) <= 128 && request.headers['x-request-id'].matches('^[A-Za-z0-9._-]+$') ? request.headers['x-request-id'] : '')%"
                            append_action: OVERWRITE_IF_EXISTS_OR_ADD
                        - remove: x-request-id
                        - append: {header: {key: x-request-id, value: "%REQ(x-sluice-id)%"}}
                        - remove: x-sluice-id
                local_reply_config: # what Envoy itself answers: errors in the form of the API contract
                  mappers:
                    - filter: # no node decided, and Envoy fails closed or the allowance is used up
                        and_filter:
                          filters:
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
                    - filter: {status_code_filter: {comparison: {op: GE, value: {default_value: 500, runtime_key: none}}}}
                      status_code: 502 # the API cannot be reached, or does not answer
                      body_format_override:
                        content_type: application/json
                        text_format_source:
                          inline_string: '{"success":false,"error":"upstream_error","message":"A service that this request depends on has failed. Please try again shortly."}'
                http_filters:
                  - name: envoy.filters.http.ext_authz
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz
                      transport_api_version: V3
                      failure_mode_allow: true # without a decision requests pass, within the allowance (fail open); false: they get 503 (fail closed)
                      failure_mode_allow_header_add: true # marks these requests for the allowance
                      status_on_error: {code: ServiceUnavailable}
                      encode_raw_headers: true # or Envoy would change keys that are not UTF-8
                      allowed_headers: # what a node needs
                        patterns: [{exact: authorization}, {exact: x-api-key}, {exact: x-request-id}, {exact: traceparent}, {exact: tracestate}]
                      grpc_service:
                        timeout: 1s # for all tries
                        envoy_grpc: {cluster_name: sluice}
                        initial_metadata: # these set Envoy's retries; retry_policy has no effect on this call
                          - {key: x-envoy-retry-on, value: "reset,connect-failure,refused-stream"}
                          - {key: x-envoy-retry-grpc-on, value: "unavailable,deadline-exceeded,cancelled"}
                          - {key: x-envoy-max-retries, value: "5"} # the next one may meet the same node
                          - {key: x-envoy-upstream-rq-per-try-timeout-ms, value: "300"}
                  # The allowance limits how many requests pass without a decision, and the others get 503. Without it, a customer
                  # who overloads Envoy or the nodes escapes its limit. The numbers apply to each Envoy: max_tokens is the burst.
                  - name: envoy.filters.http.local_ratelimit
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                      stat_prefix: allowance
                      descriptors: # Envoy takes from the lower rate first, so what a key's allowance rejects does not use up the total
                        - entries: [{key: undecided, value: "true"}, {key: key}] # for each key
                          token_bucket: {max_tokens: 20, tokens_per_fill: 10, fill_interval: 1s}
                        - entries: [{key: undecided, value: "true"}] # for all keys together
                          token_bucket: {max_tokens: 1000, tokens_per_fill: 1000, fill_interval: 1s}
                      max_dynamic_descriptors: 10000 # Envoy remembers this many keys, and forgets the least recently used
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
                                  # The key as a node reads it from the two headers. Keys that are invalid or not ASCII share
                                  # one allowance, under a name that no key has.
                                  text: |
                                    'authorization' in request.headers && request.headers.authorization.matches(r'(?i)^[\s\x85\pZ]*bearer[\s\x85\pZ]')
                                      ? (request.headers.authorization.matches(r'^\W*\w+[\s\x85\pZ]+[!-+\--~]+[\s\x85\pZ]*$')
                                          && size(re.extract(request.headers.authorization, r'([!-~]+)[^!-~]*$', r'\1')) <= 256
                                          && (!('x-api-key' in request.headers) || request.headers['x-api-key'] == ''
                                            || request.headers['x-api-key'] == re.extract(request.headers.authorization, r'([!-~]+)[^!-~]*$', r'\1'))
                                        ? re.extract(request.headers.authorization, r'([!-~]+)[^!-~]*$', r'\1') : 'no key')
                                      : ('x-api-key' in request.headers && request.headers['x-api-key'].matches(r'^[!-+\--~]+$')
                                          && size(request.headers['x-api-key']) <= 256
                                        ? request.headers['x-api-key'] : 'no key')

                  # The rate limit service, in place of the two filters above, is simpler to combine with limits of other kinds. But it has
                  # no allowance, as Envoy does not mark its failures: if it fails open, a flood can escape the limit. It knows no denial
                  # other than 429, and no key other than that of X-Api-Key: requests without this header are not limited.
                  # - name: envoy.filters.http.ratelimit
                  #   typed_config:
                  #     "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                  #     domain: api
                  #     failure_mode_deny: false # true: fail closed
                  #     status_on_error: {code: ServiceUnavailable}
                  #     timeout: 1s
                  #     rate_limits: [{actions: [{request_headers: {header_name: x-api-key, descriptor_key: api_key}}]}]
                  #     rate_limit_service: {transport_api_version: V3, grpc_service: {envoy_grpc: {cluster_name: sluice}}} # add initial_metadata, as above

                  # Nodes with --envoy-config need no keys: they have limits for the domain, as in ratelimit.yaml, and any descriptors.
                  # - name: envoy.filters.http.ratelimit
                  #   typed_config:
                  #     "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimit
                  #     domain: shop
                  #     failure_mode_deny: false # true: fail closed
                  #     status_on_error: {code: ServiceUnavailable}
                  #     timeout: 1s
                  #     rate_limits:
                  #       - {actions: [{remote_address: {}}]}
                  #       - actions: # the path without its query: with the header :path, ?n=1 and ?n=2 would each have a limit
                  #           - extension:
                  #               name: envoy.rate_limit_descriptors.expr
                  #               typed_config:
                  #                 "@type": type.googleapis.com/envoy.extensions.rate_limit_descriptors.expr.v3.Descriptor
                  #                 descriptor_key: path
                  #                 text: request.url_path
                  #     rate_limit_service: {transport_api_version: V3, grpc_service: {envoy_grpc: {cluster_name: sluice}}} # add initial_metadata, as above
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                route_config:
                  virtual_hosts:
                    - name: api
                      domains: ["*"]
                      request_headers_to_remove: [x-envoy-auth-failure-mode-allowed]
                      # The client gets one of each: the node's, not the API's.
                      response_headers_to_remove: [x-ratelimit-limit, x-ratelimit-remaining, x-ratelimit-reset, ratelimit, ratelimit-policy]
                      response_headers_to_add:
                        - {header: {key: x-request-id, value: "%REQ(x-request-id)%"}, append_action: OVERWRITE_IF_EXISTS_OR_ADD}
                      routes:
                        - match: # a browser's preflight, which has no key: the API answers it
                            prefix: /api/
                            headers:
                              - {name: ":method", string_match: {exact: OPTIONS}}
                              - {name: access-control-request-method, present_match: true}
                              - {name: authorization, present_match: false}
                              - {name: x-api-key, present_match: false}
                          route: {cluster: app}
                          typed_per_filter_config:
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              disabled: true
                        - match: {prefix: /api/runs/}
                          route: {cluster: app, timeout: 0s}
                          typed_per_filter_config:
                            envoy.filters.http.ext_authz:
                              "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                              check_settings: {context_extensions: {lease: "1", ttl: 60s}}
                        # Routes may have a cost of their own, or a tier of the policy:
                        # - match: {prefix: /api/reports/}
                        #   route: {cluster: app, timeout: 0s}
                        #   typed_per_filter_config:
                        #     envoy.filters.http.ext_authz:
                        #       "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                        #       check_settings: {context_extensions: {cost: "5"}}
                        # - match: {prefix: /api/partners/}
                        #   route: {cluster: app, timeout: 0s}
                        #   typed_per_filter_config:
                        #     envoy.filters.http.ext_authz:
                        #       "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
                        #       check_settings: {context_extensions: {tier: enterprise}}
                        - match: {prefix: /api/}
                          route: {cluster: app, timeout: 0s} # event streams have no end
  clusters:
    - name: sluice
      type: STRICT_DNS
      dns_lookup_family: V4_PREFERRED # localhost is often ::1 too, where nobody may listen
      # Two checks in a row must fail: on a busy machine one that is late would do for a node, and with it for the last that is up.
      # no_traffic_interval is 60 s by default, and the first check's successor waits for it.
      health_checks: [{timeout: 0.3s, interval: 0.5s, no_traffic_interval: 0.5s, unhealthy_threshold: 2, healthy_threshold: 1, grpc_health_check: {}}]
      common_lb_config: {healthy_panic_threshold: {value: 0}} # never ask nodes that are known to be dead
      # max_requests: at most 1000 requests wait for all nodes, and further ones get no decision: overloaded nodes would answer all of
      # them too late. Lower the number if you have more than five Envoys for each core of all nodes together.
      circuit_breakers: {thresholds: [{max_requests: 1000, max_pending_requests: 100000, max_retries: 100000}]}
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config: {http2_protocol_options: {}}
      # TLS to the nodes, which speak 1.3 only:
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
