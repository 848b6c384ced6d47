# Inkpress's price page:
#
#   Free: 5 requests a minute and 25 a day for each key. Uploads of up to 1 MB.
#   Team: 600 requests a minute and 1,000 a month, across all keys of an account. The month renews
#         on the account's billing day. Uploads of up to 10 MB, and exports.
#   Search has its own limit: 2 a minute with Free, and 20 with Team. Status checks don't count.
#   Open source projects can ask for higher limits.
tiers:
  free:
    windows: [{limit: 5, per: 1m}, {limit: 25, per: calendar_day}]
    max_body: 1MB
    meters:
      search: [{limit: 2, per: 1m}]
  team:
    windows: [{limit: 600, per: 1m}, {limit: 1000, per: calendar_month}]
    max_body: 10MB
    meters:
      search: [{limit: 20, per: 1m}]

require_known_keys: true
organizations:
  acme: {tier: team, renews_on: 17}
keys:
  - {sha256: 2e839bdda1c1fabbd4c21d3c67af3709aa4415204d9995cac878987dd48f1526, tier: free} # ip_example_free
  - {sha256: 6dd1a7b62f95e1db5ccb3dee488d3a5c973ae9e0c13bb8808e795dee0a4cbdd4, tier: free, windows: [{limit: 50, per: 1m}, {limit: 500, per: calendar_day}]} # ip_example_project
  - {sha256: 76ed3b8660ac4e8418e7ae05309c139a60009e440531426cfeb48d2080cceae0, organization: acme} # ip_example_acme_1
  - {sha256: 2c2af3888a5c09b05283d0d0b07420daa30115b1f12f06cd2ef815294e9e0d04, organization: acme} # ip_example_acme_2
