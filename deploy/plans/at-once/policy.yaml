# Postwing's price page:
#
#   Each account: 10 requests at a time, across all its keys. At most 3 of them may be writes.
#   There is no limit per minute.
tiers:
  account:
    concurrent: 10
  writes:
    any_key: true
    concurrent: 3

require_known_keys: true
organizations:
  acme: {tier: account}
keys:
  - {sha256: 6a266df40d1ef3fefbd2546b97131c3537271ab6c01a2c2851b5ecbc3d565b7c, organization: acme} # pw_example_acme_1
  - {sha256: 432c4b57597e4411a8183e44c4e1affa89bb627b6e0954ed2d84808348e6f9ee, organization: acme} # pw_example_acme_2
