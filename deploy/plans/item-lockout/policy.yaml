# Gridnest's price page:
#
#   Each workspace: 20 requests a second, across all its keys. Going over blocks it for a minute.
#   Each sheet: 5 requests a second. Going over blocks that sheet for 30 seconds.
tiers:
  workspace:
    windows: [{limit: 20, per: 1s}]
    meters:
      lockout: [{limit: 1, per: 1m}]
  sheet:
    any_key: true
    windows: [{limit: 5, per: 1s}]
    meters:
      lockout: [{limit: 1, per: 30s}]

require_known_keys: true
organizations:
  acme: {tier: workspace}
  birch: {tier: workspace}
keys:
  - {sha256: 06330f87a8fcc1276d6cb94162be3465eadef7d970de6ed8786b8206fd85222b, organization: acme} # gn_example_acme_1
  - {sha256: 66c3ab01b7fa651aeed8bc7e6d86f77be1bf64699470255a1eaaebc0d1c58946, organization: acme} # gn_example_acme_2
  - {sha256: 9182d38ca07a5a5c6fc3ce166134d9eec1cc2e6b556f155997e0e845518d478e, organization: birch} # gn_example_birch
