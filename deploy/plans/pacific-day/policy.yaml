# Reelhouse's price page:
#
#   10,000 units a day. The day ends at midnight Pacific time.
#   A search costs 100 units, an upload 1,600, and any other request 1.
tiers:
  project:
    time_zone: America/Los_Angeles
    windows: [{limit: 10000, per: calendar_day}]

require_known_keys: true
keys:
  - {sha256: f4444bf899ef1906861580645c7b94b2207162dc5919870e8dd970da677a400a} # rh_example_project
