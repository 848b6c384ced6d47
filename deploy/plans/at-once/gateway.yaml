# Postwing's clients send any user name, and their key as the password of basic authentication.
policy: policy.yaml
key_from: [{basic: password}]
routes:
  - {pattern: /, run: true, also: [{tier: writes, by: [customer]}]}
  - {pattern: GET /, also: []} # a read is a run too, but needs no slot for writes
