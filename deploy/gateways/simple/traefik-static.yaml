# The simple setup for Traefik, which forwards /api/ to sluice gateway. Start sluice gateway as
# gateway.yaml describes, and then run this command in this directory:
#
#   traefik --configFile=traefik-static.yaml
entryPoints:
  api:
    address: 127.0.0.1:8080
    # Behind a load balancer, list its network here and in gateway.yaml:
    # forwardedHeaders: {trustedIPs: [10.0.0.0/8]}
providers:
  file: {filename: traefik.yaml}
