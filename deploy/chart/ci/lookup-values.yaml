# Nodes look up keys in an application that requires a token and uses a private CA.
policy:
  document:
    key_lookup:
      url: https://app.shop.svc/sluice/keys
      prefixes: [sk_live_]
  lookup:
    token: {name: sluice-lookup}
    caConfigMap: internal-ca
    port: 8443
