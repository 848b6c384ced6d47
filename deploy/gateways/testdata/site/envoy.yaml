static_resources:
  listeners:
    - address: {socket_address: {address: 127.0.0.1, port_value: 8080}}
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: site
                normalize_path: true
                local_reply_config:
                  mappers:
{{if .Sample}}
                    {{copy "envoy.yaml" "# Return 503 when" "http_filters:"}}
{{end}}
                    - filter: {status_code_filter: {comparison: {op: GE, value: {default_value: 404, runtime_key: none}}}}
                      headers_to_add: [{header: {key: x-error, value: "yes"}}]
                http_filters:
{{if .Sample}}
                  {{copy "envoy.yaml" "- name: sluice.select" "limited_prefixes = "}}limited_prefixes = {"/api/", "/v1/"}
                          {{copy "envoy.yaml" "local function is_limited" "# Put your own"}}
{{end}}
                  - name: cors
                    typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.cors.v3.Cors}
                  - name: password
                    disabled: true
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.basic_auth.v3.BasicAuth
                      users: {filename: {{.Root}}/passwords}
{{if .Sample}}
                  {{copy "envoy.yaml" "- name: envoy.filters.http.ext_authz" "# Alternative 1"}}
                  {{copy "envoy.yaml" "- name: sluice.api_limits" "- name: envoy.filters.http.router"}}
{{end}}
                  - name: router
                    typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
                route_config:
                  virtual_hosts:
                    - name: site
                      domains: ["*"]
                      typed_per_filter_config:
                        cors:
                          "@type": type.googleapis.com/envoy.extensions.filters.http.cors.v3.CorsPolicy
                          allow_origin_string_match: [{exact: "https://shop.example"}]
                          expose_headers: X-Total
                      routes:
                        - match: {safe_regex: {regex: "(/api)?/admin/.*"}}
                          route: {cluster: app}
                          typed_per_filter_config:
                            password: {"@type": type.googleapis.com/envoy.config.route.v3.FilterConfig, config: {}}
                        - {match: {safe_regex: {regex: "(/api)?/internal/.*"}}, direct_response: {status: 403}}
                        - {match: {path: /static/hello.txt}, direct_response: {status: 200, body: {filename: {{.Root}}/static/hello.txt}}}
                        - {match: {prefix: /static/}, direct_response: {status: 404, body: {filename: {{.Root}}/static/error.html}}}
                        - {match: {prefix: /broken/}, route: {cluster: broken}}
                        - {match: {path: /old}, route: {cluster: app, prefix_rewrite: /new}}
                        - {match: {prefix: /v1/}, route: {cluster: app, prefix_rewrite: /api/}}
                        - {match: {prefix: /}, route: {cluster: app}}
  clusters:
{{if .Sample}}
    {{copy "envoy.yaml" "- name: sluice\n" "- name: app"}}
{{end}}
    - name: app
      load_assignment:
        cluster_name: app
        endpoints: [{lb_endpoints: [{endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 9000}}}}]}]
    - name: broken
      load_assignment: {cluster_name: broken}
