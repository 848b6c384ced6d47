# Traefik's dynamic configuration for the simple setup. traefik-static.yaml loads this file.
http:
  routers:
    api:
      rule: PathPrefix(`/api/`)
      service: api
  services:
    api:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:8081"}]
