# A sample Traefik configuration that rate limits /api/ with Sluice. Traefik calls a Sluice node for
# each request, and forwards only the allowed requests to your API. You need Traefik 3.7 or later.
#
# The configuration works unchanged with three nodes and an API on this machine. Start Traefik in
# this directory, so that it finds the plugins in plugins-local/:
#
#   traefik --configFile=traefik-static.yaml
#
# For your own setup, change these addresses:
# - In this file, replace 127.0.0.1:8080 with the address that Traefik should listen on.
# - In traefik.yaml, set the --http addresses of your nodes and the address of your API. If
#   your API is not under /api/, also change the routers' rules.
#
# To add limits to an existing site, see README.md. simple/ has a shorter setup.
# To find the other options, search traefik.yaml for "fail open", "TLS" and "token".
entryPoints:
  api:
    address: 127.0.0.1:8080
    asDefault: true # keeps routers that name no entry point off the internal one
    http:
      middlewares: [strip@file]
  # An internal entry point through which forwardAuth calls the nodes. On its own, forwardAuth can
  # call only one node, waits 30 s for a response, and can't fail open.
  limiter:
    address: 127.0.0.1:7077
    forwardedHeaders: {trustedIPs: [127.0.0.1]} # keeps X-Forwarded-Method, to recognize CORS preflights
providers:
  file: {filename: traefik.yaml}
# To log who a dry run (shadow: true) would have denied, uncomment these lines:
# accessLog:
#   format: json
#   fields: {headers: {names: {X-Sluice-Would-Deny: keep}}}
#   # Ignore lines without a RouterName, because they have the headers that the client sent.

experimental:
  localPlugins:
    ratelimitanswers: {moduleName: ratelimitanswers}
    ratelimitheaders: {moduleName: ratelimitheaders}
