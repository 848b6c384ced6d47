# The policy of a Sluice node: what each tier allows, and which key is of which
# tier. This sample says exactly what a node does without a policy file; copy it,
# change it, and start the node with `sluice serve --policy FILE`.
#
# The file is strict. An unknown field, a field given twice or a value out of
# range is an error with its line, and the node does not start. Check a file with
# `sluice policy check FILE`. All fields are explained in limits.md.

tiers:
  # A tier has a name, one to four windows, and a limit of concurrent runs.
  #
  # A window is a limit of units in every period, wherever that period begins.
  # A request passes if it fits all windows of its tier. `per` is 1m if absent.
  # Two windows, a minute and a day, would be written
  #     windows: [{limit: 60, per: 1m}, {limit: 10000, per: 1d}]
  #
  # concurrent: runs at a time; absent, the tier has no runs.
  # max_body: the largest upload that a gateway lets through; absent, any.
  # shadow: true: limits are decided and counted, and deny nothing.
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

# The tier of a call that names none, for a key that is not listed below. Without
# it such a call is an error; a policy of one tier has that one as its default.
default_tier: free

# The directory of keys. A key is given by its SHA-256, never in the clear:
#     printf %s "$KEY" | sha256sum
# An entry's tier counts more than the tier that a call names. `tier` is the
# default tier if absent; `status` is active (if absent), suspended or revoked.
#     - {sha256: "64 hex digits", tier: pro}
#     - {sha256: "64 hex digits", status: revoked}
# It may have limits of its own, in place of those of its tier:
#     - {sha256: "64 hex digits", tier: pro, windows: [{limit: 90}], concurrent: 20}
keys: []

# true: a key that the directory lacks is refused as unknown.
require_known_keys: false

# To get keys, tiers and organizations from your application's database, see customers.md:
#     key_lookup: {url: "https://app.internal/sluice/keys", token_file: lookup.token, prefixes: [sk_live_]}
