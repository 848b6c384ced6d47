# Traefik asks Sluice before each request to /api/. It runs as it is, before nodes and an API on this machine. Start it in this
# folder, which has its plugins in plugins-local/:
#
#   traefik --configFile=traefik-static.yaml
#
# Replace the listener here, and the addresses of the nodes (--http) and of the API in traefik.yaml. What else there is to choose is
# there too: search for "fail open", "TLS" and "token". Needs Traefik 3.7.12.
entryPoints:
  api:
    address: 127.0.0.1:8080
    asDefault: true
    http:
      middlewares: [strip@file]
      aliasHeadersStrategy: delete # to some APIs X_Api_Key is X-Api-Key
      maxHeaderBytes: 12288 # a node reads 16 KiB: requests whose headers it refuses would not be counted
  limiter: # for Traefik alone: forwardAuth itself waits 30 s for a node, knows one only, and does not fail open
    address: 127.0.0.1:7077
    http: {aliasHeadersStrategy: delete}
providers:
  file: {filename: traefik.yaml}
experimental:
  localPlugins:
    ratelimitanswers: {moduleName: ratelimitanswers}
    ratelimitheaders: {moduleName: ratelimitheaders}
