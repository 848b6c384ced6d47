# Nodes load Envoy rules from an xDS server that requires a client certificate.
policy:
  xds: {server: "envoy-gateway.envoy-gateway-system:18001", nodeId: envoy-ratelimit, tlsSecret: xds-tls}
