# The policy of `sluice demo`. It has the three default tiers, a tier with a daily limit, a tier for
# clients without an API key, and a list of keys. As in any policy, the keys are listed by their
# SHA-256 hashes. The demo keys are public, so a comment above each entry shows the key.

tiers:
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
  # For `sluice demo --cluster`. The window is long, so that no count expires during a failover test.
  daily:
    windows: [{limit: 1000, per: 1d}]
    concurrent: 2
    max_body: 10MiB
  # The limits for clients without an API key. These clients are counted by IP address.
  anonymous:
    windows: [{limit: 60, per: 1m}]
    max_body: 1MiB
    concurrent: none

default_tier: free

keys:
  # sk_live_demo_free
  - {sha256: 321e31286591bb29ed7ea8c750df0c34340defc3f3a590d425f04e2126dc9a06, name: "Free Example", tier: free}
  # sk_live_demo_pro
  - {sha256: 703d45b54be428da475cd8d91fbb84a96bea003a744f3cac044fb973f09e457f, name: "Pro Example", tier: pro}
  # sk_live_demo_enterprise
  - {sha256: 6050b09f5092c5a5f20b4a5f2d6312b222a709155946a83156b9378d9e3573db, name: "Enterprise Example", tier: enterprise}
  # sk_live_demo_daily
  - {sha256: 87f3c7b834914a44892ea5da9e20e79d6d5de053ab6636b6f85746875da14c15, name: "Daily Example", tier: daily}
  # sk_live_demo_suspended
  - {sha256: 87bd4b83e0f1863094891a5baa550c057e7ec9b7f2e7d854d1d23f382092810c, name: "Suspended Example", tier: free, status: suspended}
  # sk_live_demo_revoked
  - {sha256: d2cae7fe520b5141a32ea8f10c00bacffa30d079e4b53ab97ac6a7cf2fc6561b, name: "Revoked Example", tier: free, status: revoked}

  # require_known_keys also applies to IP addresses. The demo serves only this machine, so these
  # entries list its loopback addresses as the keys "ip:127.0.0.1" and "ip:::/64".
  - {sha256: 508cc0fe26185d71343b0aaa99a7a8c8a45392f278d5f16b37faef9bf114cc58, name: "This machine, IPv4", tier: anonymous}
  - {sha256: f9b4bb85f8e38081606882a995551e401adba940642b9c6a40366640652c62f2, name: "This machine, IPv6", tier: anonymous}

require_known_keys: true
