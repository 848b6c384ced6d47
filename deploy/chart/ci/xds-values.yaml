# Rules from an xDS server that asks for a certificate.
policy:
  xds: {server: "envoy-gateway.envoy-gateway-system:18001", nodeId: envoy-ratelimit, tlsSecret: xds-tls}
