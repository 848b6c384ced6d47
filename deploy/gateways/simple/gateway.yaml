# The configuration of sluice gateway for the simple setup, in which Caddy, HAProxy or Traefik
# forwards your API's requests to it. Run one next to each instance of your proxy:
#
#   sluice gateway --listen 127.0.0.1:8081 --upstream http://127.0.0.1:9000 --config gateway.yaml
#
# --upstream is your API. docs/sluice-gateway.md describes all settings.
limiter: [127.0.0.1:7070, 127.0.0.2:7070, 127.0.0.3:7070] # the --grpc addresses of your nodes
# If the nodes have a policy file, uncomment this line:
# policy: policy.yaml # the same file

trusted_proxies: [127.0.0.1/32] # your proxy, and any load balancer in front of it
key_prefixes: []                # API keys can begin with anything. Remove this line if you set policy
errors: pass                    # clients get your API's own 5xx bodies too
cors: {origins: ["*"]}          # forward CORS preflights, so that your API can answer them
sync_ceiling: 24h               # the longest that a response, such as an event stream, can last

# If no node decides within the timeout, the request gets 503. With "fail: open", it goes to your API
# instead, up to the allowance of requests a second.
timeout: 1s
fail: closed
allowance: {per_key: 10, total: 1000}

# "host: keep" sends your API the client's Host header, even if --upstream is a name.
# The routes that you add inherit it.
routes:
  - {pattern: /, host: keep}
