# Keys are looked up in an application that has a token and a private CA.
policy:
  document:
    key_lookup:
      url: https://app.shop.svc/sluice/keys
      prefixes: [sk_live_]
  lookup:
    token: {name: sluice-lookup}
    caConfigMap: internal-ca
    port: 8443
