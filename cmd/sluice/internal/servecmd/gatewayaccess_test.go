package servecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// checkFiles runs gateway check, and returns its output with single spaces.
func checkFiles(t *testing.T, policy, gateway string) (code int, out, stderr string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"policy.yaml": policy, "gateway.yaml": "policy: policy.yaml\n" + gateway + "\nanonymous: {tier: anonymous}"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	code, out, stderr = command(t, "", "gateway", "check", filepath.Join(dir, "gateway.yaml"))
	return code, strings.Join(strings.Fields(out), " "), stderr
}

func TestGatewayCheckSaysWhoCanUseARoute(t *testing.T) {
	const plans = `
tiers:
  free: {windows: [{limit: 10}], meters: {search: none, exports: none, lock: unlimited}, concurrent: none}
  pro: {windows: [{limit: 20}], meters: {search: [{limit: 5}], exports: none, lock: none}, concurrent: none}
  anonymous: {any_key: true, meters: {search: none}}
  item: {any_key: true, windows: [{limit: 2}]}
default_tier: free
`
	key := func(fields string) string {
		return "keys: [{sha256: " + strings.Repeat("ab", 32) + ", " + fields + "}]\n"
	}
	listed := key("tier: free")
	const lookups = "key_lookup: {url: 'http://127.0.0.1:1/'}\n"
	const nobody, custom = "/a nobody", "some keys with custom limits all others"
	for _, c := range []struct{ policy, route, table, problem string }{
		{listed, "", "/a 1 keys of all plans", ""},
		{listed, "public: true", "/a 1 everybody", ""},
		{listed, "cost: 15", "/a 15 keys of pro all", ""},
		{listed, "meters: {search: 1}, public: true", "keys of pro, but no request without a key", ""},
		{listed, "meters: {exports: 1}, public: true", "exports=1 requests without a key", ""},
		{listed, "meters: {exports: 1}", nobody, "line 2: routes[0]: nobody can use this route, because the tier free has none for the meter exports, and the tier pro"},
		{listed, "api: openai, usage: exports}, {pattern: /", "/a 1, plus the response's usage on exports nobody", "has none for the meter exports"},
		{listed, "meters: {search: 1}, tiers: [free]", nobody, "none for the meter search: give that meter windows or unlimited"},
		{listed, "meters: {search: 6}", nobody, "the tier pro allows 5 search where one request takes 6"},
		{listed, "meters: {export: 1}", nobody, `routes[0]: the policy has no meter "export": add it to the meters of a tier, or use`},
		{listed, "cost: 21", nobody, "allows 10 requests where one request takes 21"},
		{listed, "run: true", nobody, "none for concurrent: set concurrent to a number or unlimited"},
		{listed, "tiers: [item]", nobody, "routes[0].tiers: nobody can use this route, because no key has one of these tiers"},
		{listed, "cost: 3, also: [{tier: item, by: [], tiers: [free]}]", "keys of pro", "routes[0].also[0]: no request can fit this limit"},
		{key("concurrent: 1"), "run: true", custom, ""},
		{key("concurrent: 1, status: revoked"), "run: true", nobody, "none for concurrent"},
		{key("concurrent: 1, organization: o") + "organizations: {o: {tier: pro}}", "run: true", nobody, "none for concurrent"},
		{key("meters: {exports: [{limit: 1}]}") + lookups, "meters: {exports: 1}, tiers: [pro]", custom, ""},
		{lookups, "run: true", nobody, "none for concurrent"},
		{lookups + "call_limits: {concurrent: 5}", "run: true, tiers: [pro]", custom, ""},
		{lookups + "call_limits: {limit: 50}", "cost: 50", custom, ""},
		{lookups + "call_limits: {limit: 50}", "cost: 51", nobody, "takes 51"},
	} {
		code, out, stderr := checkFiles(t, plans+c.policy, "routes: [{pattern: /a, "+c.route+"}]")
		hasTable := strings.Contains(out, c.table) || c.table == nobody && strings.Contains(out, " nobody all others")
		if !hasTable || (code == cli.ExitFailed) != (c.problem != "") || !strings.Contains(stderr, c.problem) {
			t.Errorf("%s with %s: exit code %d\n%s\n%swant %q and %q", c.route, c.policy, code, out, stderr, c.table, c.problem)
		}
	}
	for text, want := range map[string]string{
		"on_denial: {lock: 1}": `line 2: on_denial.lock: the tier pro has none for this meter, so all its requests get 403`,
		"models: {a: {input: 1, output: 1, tiers: [free], meters: {requests: search}}}": "line 2: models.a: nobody can use this model",
	} {
		if code, _, stderr := checkFiles(t, plans+listed, text); code != cli.ExitFailed || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, %s", text, code, stderr)
		}
	}
}

func TestGatewayCheckNamesUnusedLimits(t *testing.T) {
	const policy = `
tiers:
  app: {windows: [{limit: 100}], meters: {hourly: [{limit: 3, per: 1h}], open: unlimited}, concurrent: 2}
  anonymous: {any_key: true, windows: [{limit: 5}]}
  item: {any_key: true, meters: {hourly: [{limit: 1, per: 1h}]}}
default_tier: app
`
	for routes, want := range map[string][]string{
		"": {"(tier item)", "(meter hourly, tiers app)", "run: true to the routes that it is for (tiers app)"},
		"{pattern: /, run: true, meters: {hourly: 1}}, {pattern: /a, meters: {}, also: [{tier: item, by: []}]}": {"(meter hourly, tiers item)"},
		"{pattern: /, run: true, meters: {hourly: 1}}, {pattern: /a, also: [{tier: item, by: []}]}":             nil,
		"{pattern: /, run: true, meters: {hourly: 1}, also: [{tier: item, by: []}]}":                            nil,
	} {
		code, out, stderr := checkFiles(t, policy, "routes: ["+routes+"]")
		if code != 0 || strings.Count(out, "warning: ") != len(want) {
			t.Errorf("%s: exit code %d\n%s\n%s", routes, code, out, stderr)
		}
		for _, text := range want {
			if !strings.Contains(out, text) {
				t.Errorf("%s: want %q in %s", routes, text, out)
			}
		}
	}
}
