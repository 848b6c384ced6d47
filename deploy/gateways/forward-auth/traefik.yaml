# Traefik's dynamic configuration for forward auth. traefik-static.yaml loads this file.
http:
  routers:
    api:
      rule: PathPrefix(`/`)
      middlewares: [sluice-headers, sluice]
      service: api
  middlewares:
    sluice-headers:
      headers:
        # Clients must not choose their tier or cost, or open an h2c tunnel that bypasses the limit.
        customRequestHeaders: {X-Sluice-Token: TOKEN, X-Sluice-Tier: "", X-Sluice-Cost: "", Upgrade: ""}
        # Keeps responses out of shared caches.
        customResponseHeaders: {Cache-Control: "private, no-store", CDN-Cache-Control: "",
          Cloudflare-CDN-Cache-Control: "", Surrogate-Control: "", Edge-Control: ""}
    sluice:
      forwardAuth:
        address: http://127.0.0.1:7080/v1/auth?wait=1s
        authResponseHeadersRegex: ^X-(Sluice|Ratelimit)- # also hides the token from your API
  services:
    api:
      loadBalancer:
        servers: [{url: "http://127.0.0.1:9000"}]
