package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
)

func TestCommandsShowAbsentLimitsWithoutNumbers(t *testing.T) {
	t.Parallel()
	c := startTwoNodesWith(t, `
default_tier: open
tiers:
  open: {meters: {search: [{limit: 10, per: 1h}], exports: none, tokens: unlimited}, concurrent: unlimited}
  old: {windows: [{limit: 1000000000}], meters: {search: [{limit: 1000000000}], exports: none, tokens: none}, concurrent: 0}
keys: [{sha256: `+policy.HashKey("b")+`, name: Listed}]
`)
	c.answers(0, `^allowed\nremaining +not limited\nsearch +8 of 10\ntokens +not limited\n`, "check", "--key", "a", "--meter", "search=2", "--meter", "tokens=5")
	c.answers(0, `^allowed\nremaining +not limited\nsearch +not limited\n`, "check", "--key", "b", "--tier", "old", "--meter", "search=2", "--explain")
	c.answers(1, `^denied: not in plan \(exports\)\nremaining +not limited\nexports +not in the plan\n`, "check", "--key", "a", "--meter", "exports=1")
	c.answers(1, `^denied: not in plan \(exports\)\nexports left: not in the plan\n$`, "acquire", "--key", "a", "--meter", "exports=1")
	c.answers(0, `"limit": 0`, "acquire", "--key", "a", "-o", "json")

	c.says(0, `^Allowed.*\n.*use the meter exports get 403, because the tier of the key doesn't include it(.|\n)*`+
		`10 search per 1h +2 +8 .*\nrequests: unlimited in this tier\n\nruns: 1, without a limit\n`, "inspect", "--key", "a")
	c.says(0, `"concurrent": 0,(.|\n)*"unlimited_runs": true,\s+"excluded_meters": \[\s+"exports"`, "inspect", "--key", "a", "-o", "json")
	c.says(0, `\n\nrequests: unlimited in this tier\nsearch: unlimited in this tier\n\n(history.*(\n.+)*\n\n)?runs: none`, "inspect", "--key", "b")
	c.says(0, `^[^\n]*\n(.*\n){1,2}.*2 \(20 %\) +10 search per 1h.*\n$`, "top", "--by", "used")
	c.says(0, `\ntier +old\n`, "inspect", "--name", "Listed")
	c.has("/statusz", "key=a", "<dd>unlimited</dd>", "<dd>exports</dd>", "1 runs in flight")
	c.says(2, `has no calendar_month or calendar_day window`, "usage", "set", "--key", "a", "--used", "1")
	c.says(0, `usage cleared \(.*search\)`, "reset", "--key", "a")
}

func TestCommandsUseTheLayersOfAListedKey(t *testing.T) {
	t.Parallel()
	app := new(lookuptest.App)
	server := httptest.NewServer(app)
	t.Cleanup(server.Close)
	app.Set("sk_live_own", `{"tier": "pro", "renews_on": 17, "quota": {"requests": 70}}`)
	app.Set("sk_live_member", `{"organization": {"id": "o1", "tier": "free", "renews_on": 9}}`)
	c := startTwoNodesWith(t, `
default_tier: free
tiers:
  free: {windows: [{limit: 10, per: 1h}]}
  pro: {windows: [{limit: 50, per: calendar_month}]}
  exports: {any_key: true, windows: [{limit: 2, per: calendar_month}]}
key_lookup: {url: '`+server.URL+`'}
keys:
  - {sha256: `+policy.HashKey("sk_live_own")+`, windows: [{limit: 30, per: 1h}]}
  - {sha256: `+policy.HashKey("sk_live_member")+`, name: Member}
`)
	c.says(0, `from 0 to 60 .* ends on \d+-\d+-17`, "usage", "set", "--key", "sk_live_own", "--used", "60")
	c.says(0, `\n30 per 1h .*\n70 per calendar_month +60 +10 +renews \d+-\d+-17`, "inspect", "--key", "sk_live_own")
	c.says(0, `member of +o1. This key has no limits of its own`, "inspect", "--name", "Member")
	c.says(2, `use --organization o1`, "usage", "set", "--name", "Member", "--used", "1")
	c.says(2, `sluice reset --organization o1`, "reset", "--key", "sk_live_member")

	file := filepath.Join(filepath.Dir(c.policy), "gateway.yaml")
	text := "{limiter: '" + c.addr + "', timeout: 10s, lookup_timeout: 10s, policy: policy.yaml, routes: [{pattern: /, also: [{tier: exports, by: [customer]}]}]}"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	listen, _ := gatewayAddresses(t, "--config", file)
	want := func(status int) {
		t.Helper()
		caller := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		if got, body := get(t, caller, "http://"+listen+"/", "sk_live_member"); got != status {
			t.Fatalf("status %d, want %d: %s", got, status, body)
		}
	}
	item := func(words ...string) []string { return append(words, "--also", "exports", "--by", "customer") }
	want(200)
	c.says(0, `\n2 per calendar_month +1 +1 +renews \d+-\d+-09`, item("inspect", "--key", "sk_live_member")...)
	c.says(0, `from 1 to 2 for item .*-09`, item("usage", "set", "--organization", "o1", "--used", "2")...)
	c.says(0, `^Denied \(429\) until \d+-\d+-09`, item("inspect", "--organization", "o1")...)
	c.says(0, `usage cleared`, item("reset", "--name", "Member")...)
	want(200)
	c.says(2, `--renews-on: is required`, item("usage", "set", "--organization", "o2", "--used", "1")...)
	c.says(0, `from 0 to 1 for item .*-04`, item("usage", "set", "--organization", "o2", "--used", "1", "--renews-on", "4")...)
}
