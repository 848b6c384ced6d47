# Forward auth for Traefik, which asks one Sluice node about every request and fails closed.
# docs/gateways/traefik.md says what this setup doesn't do. To start Traefik, run this command in
# this directory:
#
#   traefik --configFile=traefik-static.yaml
entryPoints:
  api:
    address: 127.0.0.1:8080
providers:
  file: {filename: traefik.yaml}
