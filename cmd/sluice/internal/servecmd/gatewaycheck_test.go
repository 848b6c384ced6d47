package servecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

func TestGatewayCheck(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gateway.yaml")
	check := func(text string) (code int, out, stderr string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return command(t, "", "gateway", "check", path)
	}
	const policy = `default_tier: free
tiers:
  free: {windows: [{limit: 10}], meters: {search: unlimited, tokens: unlimited}}
  pro: {windows: [{limit: 20}], meters: {search: unlimited, tokens: unlimited}}
`
	if err := os.WriteFile(filepath.Join(filepath.Dir(path), "policy.yaml"), []byte(policy), 0o600); err != nil {
		t.Fatal(err)
	}
	const routes = `routes:
  - {pattern: GET /health, public: true, unlimited: true}
  - {pattern: POST /search, cost: 20}
  - {pattern: POST /chat, run: true, cost: 5, cost_header: X-Cost}
  - {pattern: /tides, cost: {query: port, count: items, times: 5}, meters: {search: {response_header: X-Searches, reserve: 10}}}
  - {pattern: /v1/, meters: {search: 2}, api: openai, usage: tokens}
  - {pattern: /}
`
	if code, out, _ := check(routes); code != 0 || strings.Contains(out, "free") || !strings.Contains(out, "(pattern /v1/, meter tokens)") {
		t.Errorf("without a policy, a built-in tier shows or an unknown meter doesn't: %d\n%s", code, out)
	}
	code, out, stderr := check("policy: policy.yaml\n" + routes)
	const want = "route cost allowed for " +
		"GET /health nothing everybody " +
		"POST /search 20 keys of pro " +
		"POST /chat 5, then the value of X-Cost, and a run keys of all plans " +
		"/tides 5 for each item of port;search=10 (then the value of X-Searches) keys of all plans " +
		"/v1/ 1;search=2, plus the response's usage on tokens keys of all plans; no tokens limit for free, pro " +
		"/ 1 keys of all plans " +
		"the upstream's errors are forwarded, but the bodies of 5xx responses are replaced " +
		"warning: a route costs more than a tier's smallest limit"
	if code != 0 || stderr != "" || !strings.HasPrefix(strings.Join(strings.Fields(out), " "), want) {
		t.Errorf("%d %s\n%s", code, stderr, out)
	}
	if !strings.Contains(out, "(pattern POST /search, because the tier free allows 10 requests where one request takes 20)\n") ||
		!strings.Contains(out, ")\nfingerprint of the policy ") {
		t.Error(out)
	}
	code, out, _ = check("limiting: off\nroutes: [{pattern: /a, cost: 2}]\n")
	if code != 0 || strings.Count(out, "nothing while limiting is off") != 2 || !strings.Contains(out, "warning: limiting is off") {
		t.Errorf("%d\n%s", code, out)
	}
	if code, out, stderr := check("routes:\n  - {pattern: /a, cost: many}\n"); code != cli.ExitFailed || out != "" || !strings.Contains(stderr, path+": line 2: routes[0].cost: ") {
		t.Errorf("%d %s %s", code, out, stderr)
	}
}

func TestGatewayCheckOfAModel(t *testing.T) {
	t.Chdir(t.TempDir())
	const routes = "policy: policy.yaml\nanonymous: {tier: std}\nroutes:\n  - {pattern: POST /v1/chat/completions, api: openai, usage: tokens}\n"
	const uncounted = "(paths /v1/completions /v1/responses /v1/embeddings /v1/messages)"
	const needsRoot = `line 3: routes: a file with usage needs a route for "/"`
	if err := os.Mkdir("files", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ more, has, lacks string }{
		{"", needsRoot, "allowed for"},
		{"  - {pattern: /v1/, api: openai}", needsRoot, "allowed for"},
		{"  - {pattern: GET /}", needsRoot, "allowed for"},
		{"  - {pattern: /, api: openai, usage: tokens}", "no tokens limit for staff", "warning"},
		{"  - {pattern: /, tiers: [staff]}", "no tokens limit for staff", "warning"},
		{"  - {pattern: /}", uncounted, "all others"},
		{`  - {pattern: "/{rest...}"}`, uncounted, "all others"},
		{"upstream_key_file: missing", "relative to this file's directory: no such file or directory\n", "missing"},
	} {
		for name, text := range map[string]string{
			"gateway.yaml": routes + c.more,
			"policy.yaml": "tiers:\n  std: {windows: [{limit: 9}], meters: {tokens: [{limit: 9}]}}\n  staff: {windows: [{limit: 9}], meters: {tokens: unlimited}}\n" +
				"default_tier: std\nkeys: [{sha256: " + strings.Repeat("ab", 32) + ", tier: staff}]\n",
		} {
			if err := os.WriteFile(filepath.Join("files", name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, out, stderr := command(t, "", "gateway", "check", "files/gateway.yaml")
		if out += stderr; !strings.Contains(out, c.has) || strings.Contains(out, c.lacks) {
			t.Errorf("%s: want %q, and not %q:\n%s", c.more, c.has, c.lacks, out)
		}
	}
}

func TestGatewayCheckShowsTheUpstreamsSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"provider.key": "hush",
		"policy.yaml":  "tiers: {pro: {windows: [{limit: 9}]}}\nkeys: [{sha256: " + strings.Repeat("ab", 32) + "}]\ndefault_tier: pro",
		"gateway.yaml": "policy: policy.yaml\nupstream_key_file: provider.key\nupstream_key_header: api-key\nupstream_proxy: http://me:hush@proxy:3128\n" +
			"routes: [{pattern: /, api: openai, usage: tokens, max_answer_reservation: 4000}]\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, out, stderr := command(t, "", "gateway", "check", "gateway.yaml")
	for _, want := range []string{"at most 4000 per response", "only customers get", "header api-key\n", ": http://proxy:3128\n", "upstream_key_file is short"} {
		if !strings.Contains(out, want) || strings.Contains(out, "hush") {
			t.Errorf("want %q and no secret:\n%s%s", want, out, stderr)
		}
	}
}

func TestGatewayCheckOfAnEmptyFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gateway.yaml")
	check := func(text string) (code int, out, stderr string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return command(t, "", "gateway", "check", path)
	}
	for _, text := range []string{"", " \r\n\n", "# routes:\n", "---\n", "---\n# routes:\n...\n", "null\n", "~", "\uFEFF", "\uFEFF# a\r\n", "\xff\xfe", "\xff\xfe\r\x00\n\x00"} {
		code, out, stderr := check(text)
		if code != cli.ExitFailed || out != "" || !strings.Contains(stderr, path+": the file is empty") || !strings.Contains(stderr, "write {}") {
			t.Errorf("%q: exit code %d\n%s%s", text, code, out, stderr)
		}
	}
	if code, _, stderr := check("# the defaults\n{}\n"); code != 0 {
		t.Errorf("{}: exit code %d\n%s", code, stderr)
	}
}

func TestGatewayCheckReadsTheTokenForKeyLookups(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir("files", 0o700); err != nil {
		t.Fatal(err)
	}
	write("gateway.yaml", "policy: files/policy.yaml\nlookup_timeout: 2s\nroutes: [{pattern: /a, tiers: [pro]}]\n")
	write("files/policy.yaml", "tiers: {free: {windows: [{limit: 1}]}, pro: {windows: [{limit: 2}]}}\ndefault_tier: free\n"+
		"key_lookup: {url: 'http://127.0.0.1:1/keys', token_file: lookup.token}\n")
	if code, _, stderr := command(t, "", "gateway", "check", "gateway.yaml"); code != cli.ExitFailed || !strings.Contains(stderr, "line 1: policy: key_lookup.token_file: ") {
		t.Errorf("without the token: %d %s", code, stderr)
	}
	write("files/lookup.token", "the-token-for-key-lookups")
	if code, out, stderr := command(t, "", "gateway", "check", "gateway.yaml"); code != 0 || !strings.Contains(out, "the first request of a key waits for up to 2s") {
		t.Errorf("with the token: %d %s %s", code, out, stderr)
	}
}

func TestGatewayCheckShowsWhereErrorsPass(t *testing.T) {
	const routes = "routes: [{pattern: /a, errors: pass}, {pattern: /b, errors: replace}, {pattern: GET /c, show: usage}]"
	const passed, replaced = "are forwarded in any format\n", "are replaced unless they have Sluice's format\n"
	for config, want := range map[string]string{
		"{}":                      replaced,
		"errors: replace_5xx":     "are forwarded, but the bodies of 5xx responses are replaced\n",
		"errors: pass":            passed,
		"errors: pass\n" + routes: passed + "on /b, they " + replaced,
		routes:                    replaced + "on /a, they " + passed,
	} {
		path := filepath.Join(t.TempDir(), "gateway.yaml")
		if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		code, out, stderr := command(t, "", "gateway", "check", path)
		_, rest, _ := strings.Cut(out, "the upstream's errors ")
		rest, _, _ = strings.Cut(rest, "\nsample responses")
		if got, _, _ := strings.Cut(rest, "fingerprint"); code != 0 || got != want {
			t.Errorf("%q: exit code %d, %q, want %q\n%s", config, code, got, want, stderr)
		}
	}
}

func TestGatewayCheckPrintsSamples(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gateway.yaml")
	const config = `responses: [{when: {reason: key_missing}, status: 456, headers: {A: b}, body: "no\nkey"}]`
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	const want = "\nresponses[0], for key_missing\n    456\n    A: b\n    Content-Type: text/plain; charset=utf-8\n    no\n    key\n\n"
	if code, out, stderr := command(t, "", "gateway", "check", path); code != 0 || !strings.Contains(out, want) {
		t.Errorf("exit code %d\n%s%s", code, out, stderr)
	}
}

func TestGatewayCheckMarksWhatIsInherited(t *testing.T) {
	const policy = "tiers: {free: {windows: [{limit: 10}], meters: {calls: [{limit: 99}]}}, anonymous: {any_key: true}}\ndefault_tier: free"
	code, out, stderr := checkFiles(t, policy, `routes:
  - {pattern: /, meters: {calls: 1}}
  - {pattern: /reports/, cost: 5, errors: pass}
  - {pattern: GET /reports/all}
  - {pattern: /free, meters: {}}`)
	const want = "route cost allowed for inherits " +
		"/ 1;calls=1 keys of all plans nothing " +
		"/reports/ 5;calls=1 keys of all plans meters from / " +
		"GET /reports/all 5;calls=1 keys of all plans meters from /; cost, errors from /reports/ " +
		"/free 1 keys of all plans nothing; exempt from calls "
	if code != 0 || !strings.HasPrefix(out, want) {
		t.Errorf("exit code %d\n%s\n%s", code, out, stderr)
	}
}

func TestGatewayCheckSaysWhatRequestsWithoutAKeyPay(t *testing.T) {
	const policy = "tiers: {pro: {meters: {a: unlimited, b: unlimited}}, anonymous: {any_key: true, meters: {a: [{limit: 1}]}}}\ndefault_tier: pro"
	const limits = "requests without a key get the limits of anonymous for each IP address"
	for fields, want := range map[string]string{
		"public: true, meters: {a: 1}":       limits + " the upstream's",
		"public: true, meters: {a: 1, b: 1}": limits + ", and don't count in b the upstream's",
		"public: true, unlimited: true":      "all plans the upstream's",
	} {
		if _, out, stderr := checkFiles(t, policy, "routes: [{pattern: /a, "+fields+"}]"); !strings.Contains(out, want) {
			t.Errorf("%s: %s %s", fields, out, stderr)
		}
	}
}

func TestGatewayCheckWarnsOfAPublicRouteThatVisitorsCannotUse(t *testing.T) {
	const policy = "tiers: {pro: {meters: {exports: unlimited}}, anonymous: {any_key: true, meters: {exports: none}}}\ndefault_tier: pro"
	for fields, want := range map[string]bool{"public: true": true, "public: true, meters: {}": false, "cost: 2": false} {
		_, out, stderr := checkFiles(t, policy, "routes: [{pattern: /a/, meters: {exports: 1}}, {pattern: /a/about, "+fields+"}]")
		if strings.Contains(out, "add meters: {} to the route (pattern /a/about, meter exports, from /a/)") != want || stderr != "" {
			t.Errorf("%s: %s %s", fields, out, stderr)
		}
	}
}
