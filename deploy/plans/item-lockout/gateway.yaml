# Gridnest limits each sheet of each customer, and locks out whichever limit was exceeded.
policy: policy.yaml
on_denial: {lockout: 1}
routes:
  # This pattern matches a sheet and every path under it.
  - pattern: /sheets/{id}/
    also: [{tier: sheet, by: [customer, {path: id}]}]
