# Pacelog's price page:
#
#   200 requests in each quarter of an hour, starting at :00, :15, :30 and :45
#   2,000 requests a day, starting at midnight UTC
#   Of those, 100 in each quarter of an hour may be reads.
tiers:
  app:
    windows: [{limit: 200, per: 15m, fixed: true}, {limit: 2000, per: calendar_day}]
    meters:
      reads: [{limit: 100, per: 15m, fixed: true}]

require_known_keys: true
keys:
  - {sha256: 53313fd5cd49a18e01236c48bb84593d9b11c3fe2fce4202072eb0e6e6419a5f} # pl_example_app
