# Tickerly's clients send their key in a header of its own, or as the user name of basic authentication.
policy: policy.yaml
key_from: [{header: X-Tickerly-Key}, basic]
key_prefixes: [tk_]
charge: {meters: [credits], statuses: [2xx, 404]}
routes:
  # Only the most specific route applies, so each one repeats the limit for addresses.
  - pattern: /
    meters: {credits: 1}
    also: [{tier: hobby-address, by: [address], tiers: [hobby]}]
  - pattern: /history/
    meters: {credits: 5}
    also: [{tier: hobby-address, by: [address], tiers: [hobby]}]
