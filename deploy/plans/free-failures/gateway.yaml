# Tickerly's clients send their key in a header of its own, or as the user name of basic authentication.
policy: policy.yaml
key_from: [{header: X-Tickerly-Key}, basic]
charge: {meters: [credits], statuses: [2xx, 404]}
routes:
  - pattern: /
    meters: {credits: 1}
    also: [{tier: hobby-address, by: [address], tiers: [hobby]}]
  # This route inherits the limit for addresses.
  - {pattern: /history/, meters: {credits: 5}}
