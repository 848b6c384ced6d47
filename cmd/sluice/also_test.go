package main

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func TestInspectAndResetItemsAndLockouts(t *testing.T) {
	t.Parallel()
	c := startTwoNodesWith(t, `
tiers:
  plan: {windows: [{limit: 3, per: 1h}], meters: {lockout: [{limit: 1, per: 1d}]}}
  item: {any_key: true, windows: [{limit: 1, per: 1h}]}
  place: {any_key: true, windows: [{limit: 9, per: 1h}]}
require_known_keys: true
organizations: {acme: {tier: plan}}
keys:
  - {sha256: `+policy.HashKey("sk_live_alone")+`, name: Alone, tier: plan}
  - {sha256: `+policy.HashKey("sk_live_member")+`, organization: acme, tier: "@organization"}
`)
	file := filepath.Join(filepath.Dir(c.policy), "gateway.yaml")
	if err := os.WriteFile(file, []byte(`
limiter: `+c.addr+`
timeout: 10s
policy: policy.yaml
anonymous: {tier: place}
on_denial: {lockout: 1}
routes:
  - pattern: GET /items/{id}
    also: [{tier: item, by: [customer, {path: id}]}, {tier: place, by: [address, route]}]
  - {pattern: /open, public: true}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	listen, _ := gatewayAddresses(t, "--config", file)
	caller := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	send := func(path, key string) int {
		status, _ := get(t, caller, "http://"+listen+path, key)
		return status
	}
	for _, key := range []string{"sk_live_alone", "sk_live_member"} {
		if first, second := send("/items/42", key), send("/items/42", key); first != 200 || second != 429 {
			t.Fatalf("statuses %d and %d", first, second)
		}
	}

	item := func(command string, more ...string) []string {
		return append([]string{command, "--also", "item", "--by", "customer", "--by", "path=42"}, more...)
	}
	for _, who := range [][]string{
		{"--key", "sk_live_alone"}, {"--name", "Alone"}, {"--hash", policy.HashKey("sk_live_alone")},
		{"--key", "sk_live_member"}, {"--organization", "acme"},
	} {
		c.says(0, `^Denied \(429\)(.|\n)*tier +item\n`, item("inspect", who...)...)
	}
	c.says(0, `\n9 per 1h +2 +7 `, "inspect", "--also", "place", "--by", "address=127.0.0.1", "--by", "route=GET /items/{id}")
	c.says(0, `usage cleared`, item("reset", "--key", "sk_live_member")...)
	c.says(0, `no usage to clear. Check that --also and --by`, item("reset", "--organization", "acme")...)
	c.says(0, `^Denied`, item("inspect", "--name", "Alone")...)
	c.says(0, `^Allowed.*\n.*Nothing is counted`, item("inspect", "--hash", policy.HashKey("a key that only the access log knows"))...)
	c.says(2, `--also: the node's policy has no such tier`, "inspect", "--also", "itme")
	c.says(2, `--by: needs --also`, "reset", "--by", "path=1")
	c.says(2, `--by: must be customer`, "reset", "--also", "item", "--by", "sk_live_alone")
	c.says(2, `--key: has no effect here`, "reset", "--also", "item", "--by", "path=42", "--key", "sk_live_alone")
	c.says(2, `belongs to one API key`, "inspect", "--also", "item", "--by", "key", "--organization", "acme")

	for _, want := range []int{200, 200, 429} {
		if got := send("/", "sk_live_alone"); got != want {
			t.Fatalf("status %d, want %d", got, want)
		}
	}
	c.says(0, `^Denied \(429\) for requests that use the meter lockout until`, "inspect", "--name", "Alone")
	c.says(0, `usage cleared \(requests, lockout\)`, "reset", "--name", "Alone")
	testwait.Until(t, "the gateway has forgotten the denial", func() bool { return send("/", "sk_live_alone") == 200 })

	send("/open", "")
	c.says(0, `\ntier +place\n`, "inspect", "--key", "ip:127.0.0.1")
}

func TestInspectItemsOfListedAddressesAndBlockedCustomers(t *testing.T) {
	t.Parallel()
	c := startTwoNodesWith(t, `
tiers:
  plan: {windows: [{limit: 3, per: 1h}]}
  item: {any_key: true, windows: [{limit: 1, per: 1h}]}
default_tier: plan
organizations: {acme: {tier: plan, status: suspended}}
keys:
  - {sha256: `+policy.HashKey("sk_live_revoked")+`, status: revoked}
  - {sha256: `+policy.HashKey("ip:203.0.113.9")+`, status: suspended}
  - {sha256: `+policy.HashKey("ip:2001:db8::/64")+`, status: revoked}
  - {sha256: `+policy.HashKey("ip:203.0.113.20")+`, tier: plan}
`)
	item := func(more ...string) []string { return append([]string{"inspect", "--also", "item", "--by"}, more...) }
	const suspended = `^Denied \(403\): the address ip:203.0.113.9 is suspended`
	c.says(0, suspended, item("address=203.0.113.9")...)
	c.says(0, suspended, item("address=203.0.113.9", "--by", "path=1")...)
	c.says(0, suspended, item("customer", "--key", "ip:203.0.113.9")...)
	c.says(0, `"outcome": "denied"`, item("address=203.0.113.9", "-o", "json")...)
	c.says(0, `^Denied \(403\).* is revoked.*\n.*without an API key get 401`, item("address=2001:db8::5")...)
	c.says(0, `^Denied \(401\): the key is revoked`, item("key", "--key", "sk_live_revoked")...)
	c.says(0, `^Denied \(403\): organization acme is suspended`, item("customer", "--organization", "acme")...)
	c.says(0, `^Allowed(.|\n)*\ntier +item\n`, item("address=203.0.113.1")...)
	c.says(0, `^Allowed(.|\n)*\ntier +item\n`, item("address=203.0.113.20", "--by", "path=1")...)
	c.says(0, `^Allowed.*\n.*other limits(.|\n)*\ntier +plan\n`, item("address=203.0.113.20", "--by", "route=/a")...)
	c.says(0, `^(Probably a|A)llowed(.|\n)*as\s+ip:2001:db9::/64`, "inspect", "--key", "ip:2001:db9::1")
}
