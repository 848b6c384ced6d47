# A sample Sluice policy. A policy defines tiers (named sets of limits, like plans) and assigns API
# keys to them. The values in this file are the defaults that a node uses when it has no policy
# file.
#
# To use your own limits:
# 1. Copy this file and edit the copy.
# 2. Validate the copy with `sluice policy check FILE`.
# 3. Start the node with `sluice serve --policy FILE`.
#
# A node doesn't start if its policy has an unknown field, a duplicate field or an out-of-range
# value. The error message includes the line number. docs/policy.md explains all fields.

tiers:
  # Each tier has a name and these fields:
  #
  # - windows: One to four rate limits. Each window allows `limit` requests in any period of length
  #   `per`, which defaults to 1m. A request is allowed only if it fits in every window. This
  #   example sets a limit per minute and a limit per day:
  #       windows: [{limit: 60, per: 1m}, {limit: 10000, per: 1d}]
  #   Without this field, the tier doesn't limit requests.
  # - concurrent: How many runs a key may have at the same time. A run is an in-flight request or
  #   job that counts against this concurrency limit. If one plan has this field, every plan
  #   needs a number, `unlimited` or `none`.
  # - max_body: The largest request body that `sluice gateway` accepts. Without this field, the tier
  #   doesn't limit the size.
  # - shadow: Set this to true for a dry run. Sluice then counts the tier's requests, but doesn't
  #   deny requests that exceed the limits.
  # - any_key: Set this to true in a tier for IP addresses or items. Such keys are then accepted in
  #   this tier, even if the policy rejects unknown keys.
  free:
    windows: [{limit: 10, per: 1m}]
    concurrent: 2
    max_body: 10MiB
  pro:
    windows: [{limit: 60, per: 1m}]
    concurrent: 10
    max_body: 50MiB
  enterprise:
    windows: [{limit: 600, per: 1m}]
    concurrent: 50
    max_body: 200MiB

# The tier for keys that are not listed below, unless the caller specifies a tier. Without a default
# tier, a check that has no tier fails with an error. If the policy has only one tier, that tier is
# the default.
default_tier: free

# The list of known API keys. List each key by its SHA-256 hash, never in plain text. To compute the
# hash, run:
#     printf %s "$KEY" | sha256sum
#
# An entry's `tier` takes precedence over a tier that the caller specifies. An entry changes only
# what it names. `status` is active (the default), suspended or revoked. For example:
#     - {sha256: "64 hex digits", tier: pro}
#     - {sha256: "64 hex digits", status: revoked}
#
# An entry can also override the limits of its tier:
#     - {sha256: "64 hex digits", tier: pro, windows: [{limit: 90}], concurrent: 20}
#
# A key can share the plan of an organization that is defined under `organizations`:
#     - {sha256: "64 hex digits", organization: acme}
keys: []

# Set this to true to reject unknown keys. With false, Sluice accepts any key, and each unknown key
# gets its own limit.
require_known_keys: false

# Sluice can also look up keys, tiers and organizations in your application. docs/customers.md
# explains how to set up lookups. For example:
#     key_lookup: {url: "https://app.internal/sluice/keys", token_file: lookup.token, prefixes: [sk_live_]}
# With the optional feed of changes, upgrades and revocations take about a second, even with a long ttl:
#     key_lookup: {url: "https://app.internal/sluice/keys", changes_url: "https://app.internal/sluice/changes", ttl: 1h}
