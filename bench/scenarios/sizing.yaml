about: The CPU times behind the sizing guide. Three nodes get a steady rate that leaves them spare capacity, as in production. A call then costs more than on a saturated node, because fewer calls share a system call. A run is an acquisition, a renewal and a release.
pairs: 6
for: 2s
all: {open: {rate: 10000}, conns: 6, nodes: 3}
contenders:
  - {name: check}
  - {name: auth, via: http, open: {rate: 7500}}
  - {name: go-client, via: client}
  - {name: acquire, via: acquire, open: {rate: 5000}}
  - {name: run, via: lease, open: {rate: 2000}}
figures:
  - {what: "Check: µs", measure: cpu, of: check}
  - {what: "/v1/auth: µs", measure: cpu, of: auth}
  - {what: "Check with the Go client: µs", measure: cpu, of: go-client}
  - {what: "Acquire: µs", measure: cpu, of: acquire}
  - {what: "a run: µs", measure: cpu, of: run}
