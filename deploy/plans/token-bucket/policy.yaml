# Cartloom's price page:
#
#   Basic: 2 requests a second, with bursts of up to 40, and 100,000 requests a month
#   Plus:  20 requests a second, with bursts of up to 400
#   Searches cost 25 points. Each shop has 100 points, and regains 5 a second.
tiers:
  basic:
    windows: [{limit: 2, per: 1s, burst: 40}, {limit: 100000, per: calendar_month}]
    meters:
      points: [{limit: 5, per: 1s, burst: 100}]
  plus:
    windows: [{limit: 20, per: 1s, burst: 400}]
    meters:
      points: [{limit: 5, per: 1s, burst: 100}]

require_known_keys: true
keys:
  - {sha256: 7a0fbb0296b79b6916e33d27e94461966cf858e6f86d3672d69c0e928f3f6241, tier: basic} # cl_example_basic
  - {sha256: 64dc08d7d9fea9af93ffd4700f36614f2b0b9413e2ecf1523cce28ea52dfa823, tier: plus} # cl_example_plus
