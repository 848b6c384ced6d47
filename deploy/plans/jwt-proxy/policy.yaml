# Renderly's price page:
#
#   Each account: 60 requests a minute, and 3 renders at a time, but only 1 for each project
#   Logins: 10 attempts a minute from each IP address, and 3 an hour for each email address
tiers:
  account:
    windows: [{limit: 60, per: 1m}]
    concurrent: 3
  project:
    any_key: true
    concurrent: 1
  visitors:
    any_key: true
    windows: [{limit: 10, per: 1m}]
  login:
    any_key: true
    windows: [{limit: 3, per: 1h}]

# The proxy has already verified each customer, so the policy needs no list of them.
default_tier: account
