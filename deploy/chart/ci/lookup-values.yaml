# Nodes look up keys in an application that has a feed of changes, requires a token and uses a private CA.
policy:
  document:
    default_tier: free
    tiers:
      free: {windows: [{limit: 10, per: 1m}]}
      pro: {windows: [{limit: 60, per: 1m}]}
    key_lookup:
      url: https://app.shop.svc/sluice/keys
      changes_url: https://app.shop.svc/sluice/changes
      ttl: 1h
      prefixes: [sk_live_]
  lookup:
    token: {name: sluice-lookup}
    caConfigMap: internal-ca
    port: 8443
