package policycmd

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
)

func TestPolicyCheckShowsNoNumberForAnAbsentLimit(t *testing.T) {
	const text = `default_tier: free
tiers:
  free: {meters: {search: [{limit: 10}], exports: none}, concurrent: none}
  old: {windows: [{limit: 1000000000, per: 1s}, {limit: 7, per: 1h}], meters: {search: [{limit: 1000000000}], exports: unlimited}, concurrent: unlimited}
  item: {any_key: true, windows: [{limit: 2}]}
`
	_, out, _ := checkText(t, text)
	clitest.WantAll(t, out, "free (default) unlimited requests none any exports: none 10 search per 1m "+
		"old 7 per 1h unlimited any exports: unlimited search: unlimited item (any key) 2 per 1m unlimited any 0 keys",
		"warning: tiers.old.windows, tiers.old.meters.search: ", "write unlimited")
	_, encoded, _ := checkText(t, text, "-o", "json")
	clitest.WantAll(t, encoded, `"name": "free", "windows": [], "concurrent": 0, "meters"`, `"excluded_meters": [ "exports" ]`,
		`"concurrent": 0, "unlimited_runs": true, "unlimited_meters": [ "exports", "search" ]`)
	if strings.Contains(out+encoded, "100000") {
		t.Errorf("%s%s", out, encoded)
	}
}

func TestPolicyCheckWarnsOfAnExemptKeyThatKeepsAQuota(t *testing.T) {
	key := func(name, fields string) string {
		return "  - {sha256: " + policy.HashKey(name) + ", " + fields + "}\n"
	}
	_, out, _ := checkText(t, "tiers: {pro: {windows: [{limit: 5}, {limit: 9, per: calendar_month}]}}\nkeys:\n"+
		key("a", "windows: unlimited")+key("b", "windows: [{limit: 1000000000}]")+key("c", "windows: [{limit: 7}]")+key("d", "name: D"))
	clitest.WantAll(t, out, "warning: keys[1].windows: this lifts only the rate limit")
}

func TestPolicyCheckSaysWhereAKeysLimitsComeFrom(t *testing.T) {
	app := new(lookuptest.App)
	server := httptest.NewServer(app)
	t.Cleanup(server.Close)
	text := `default_tier: free
tiers:
  free: {windows: [{limit: 10}], meters: {search: none}, concurrent: none, max_body: 100}
  pro: {windows: [{limit: 60}, {limit: 500, per: calendar_month}], meters: {search: [{limit: 9}]}, concurrent: 5}
organizations: {acme: {tier: pro, renews_on: 5}}
call_limits: {}
key_lookup: {url: '` + server.URL + `'}
keys:
  - {sha256: ` + policy.HashKey("layered") + `, windows: [{limit: 90}], meters: {search: unlimited}}
  - {sha256: ` + policy.HashKey("member") + `, organization: acme, windows: [{limit: 61}], concurrent: 6}
`
	app.Set("layered", `{"tier": "pro", "quota": {"requests": 700}, "renews_on": 17, "organization": {"id": "o1", "tier": "pro"}}`)
	app.Set("custom", `{"tier": "pro", "limits": "=70/1m;8"}`)
	app.Set("bare", `{"limits": "=70/1m"}`)
	for key, want := range map[string][]string{
		"layered": {"tier pro, from the lookup limits 90 per 1m from its entry 700 per calendar_month from the lookup " +
			"search: unlimited from its entry runs: 5 from the tier renews on day 17 of the month from the lookup",
			"member of the organization o1, from the lookup", `is above "60 per 1m, 500 per calendar_month" of the organization o1`},
		"member": {"tier pro, from its organization limits 61 per 1m from its entry runs: 6 from its entry " +
			"renews on day 5 of the month from its organization member of the organization acme, from its entry",
			`warning "runs: 6" is above "runs: 5" of the organization acme`, `warning: keys[1]: "61 per 1m" is above`},
		"custom": {"70 per 1m from the lookup 500 per calendar_month from the tier 9 search per 1m from the tier runs: 8 from the lookup"},
		"bare":   {"search: none by default", "max body: 100 bytes by default"},
	} {
		_, out, stderr := checkText(t, text, "--key", key)
		clitest.WantAll(t, out+stderr, want...)
	}
	_, out, _ := checkText(t, text, "--key", "layered", "-o", "json")
	clitest.WantAll(t, out, `"sources": { "tier": "lookup", "organization": "lookup", "renews_on": "lookup", "limits": [ `+
		`{ "of": "requests", "window": { "limit": 90, "per_ms": 60000 }, "source": "entry" }`)
}
