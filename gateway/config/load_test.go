package config_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/limiter/contract"
)

func load(path string) (config.Config, error) { return config.Open(path).Load() }

// The sample file has the values that apply without a file, except for its routes.
func TestSampleIsTheDefault(t *testing.T) {
	got, err := load("../../docs/gateway.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Routes) != 2 || !got.Routes[0].Run || !got.Routes[1].Public {
		t.Errorf("routes are %+v", got.Routes)
	}
	want := config.Default()
	if got.Policy.Fingerprint() != want.Policy.Fingerprint() {
		t.Error("the sample's policy is not the built-in one")
	}
	got.Routes, got.Policy, want.Policy = nil, nil, nil
	want.KeyPrefixes = nil // the sample names a policy
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the sample is %+v, the default %+v", got, want)
	}
}

// write writes a configuration beside a policy with a directory.
func write(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	const tiers = "tiers: {low: {windows: [{limit: 1}]}, high: {windows: [{limit: 9}]}}\n"
	for name, content := range map[string]string{
		"policy.yaml":   tiers + "default_tier: low\nkeys: [{sha256: " + policy.HashKey("k") + ", tier: high}]\n",
		"nodefault":     tiers,
		"calls":         tiers + "default_tier: low\ncall_limits: {}\n",
		"listed":        tiers + "require_known_keys: true\n",
		"broken":        "tiers: 1\n",
		"gateway.yaml":  text,
		"unrelated.txt": "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "gateway.yaml")
}

func TestLoadConfig(t *testing.T) {
	got, err := load(write(t, `
limiter: dns:///sluice:7070
fail: open
allowance: {per_key: 5}
timeout: 20ms
lookup_timeout: 2s
policy: policy.yaml
key_prefixes: [ab_, sk_test_]
cors: {origins: ["https://app.example", "http://localhost:3000"]}
refusals:
  rate_limit_exceeded: {message: Slow down.}
  forbidden: {body: "<p>No.", type: text/html}
anonymous: {tier: low}
trusted_proxies: [10.0.0.0/8, "::1", 192.0.2.1]
sync_ceiling: 2m
memory: {prompts: 64MiB, connections: 1GiB}
routes:
  - {pattern: POST /runs, run: true, tiers: [high]}
  - pattern: "/files/{id}"
  - {pattern: "GET /{$}", public: true, run: false}
`))
	if err != nil {
		t.Fatal(err)
	}
	if got.Policy.Keys() != 1 {
		t.Errorf("the policy has %d keys", got.Policy.Keys())
	}
	want := config.Config{
		Limiter: "dns:///sluice:7070", Fail: client.FailOpen, Timeout: 20 * time.Millisecond, HasTimeout: true, Policy: got.Policy,
		Allowance:   &client.Allowance{PerKey: 5, Total: 1000},
		KeyPrefixes: []string{"ab_", "sk_test_"},
		Memory:      config.Memory{Prompts: 64 << 20, Connections: 1 << 30},
		CORS:        config.CORS{Origins: []string{"https://app.example", "http://localhost:3000"}},
		Responses: template.List{
			{Field: "refusals.forbidden", When: template.When{Errors: []contract.Code{contract.Forbidden}}, Body: template.LiteralBody("<p>No.", "text/html")},
			{
				Field: "refusals.rate_limit_exceeded", When: template.When{Errors: []contract.Code{contract.RateLimitExceeded}},
				Message: new(template.Literal("Slow down.")),
			},
		},
		Anonymous: config.Anonymous{Tier: "low"},
		TrustedProxies: []netip.Prefix{
			netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("::1/128"), netip.MustParsePrefix("192.0.2.1/32"),
		},
		SyncCeiling: 2 * time.Minute, LookupTimeout: 2 * time.Second,
		Routes: []route.Rule{
			{Pattern: "POST /runs", Run: true, Tiers: []string{"high"}}, {Pattern: "/files/{id}"}, {Pattern: "GET /{$}", Public: true},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Several nodes can be given as one text or as a list.
func TestLimiterNamesSeveralNodes(t *testing.T) {
	for _, text := range []string{
		"limiter: a:7070, b:7070", "limiter: [a:7070, b:7070]", "limiter:\n  - a:7070\n  - b:7070", "limiter: [\"a:7070,b:7070\"]",
	} {
		got, err := load(write(t, text))
		if nodes := address.List(got.Limiter); err != nil || !slices.Equal(nodes, []string{"a:7070", "b:7070"}) {
			t.Errorf("%q: %q, %v", text, nodes, err)
		}
	}
}

func TestEmptyFileIsTheDefault(t *testing.T) {
	for _, text := range []string{"", "# nothing\n", "---\n", "{}\n"} {
		got, err := load(write(t, text))
		if err != nil || got.Limiter != "127.0.0.1:7070" || got.SyncCeiling != 300*time.Second {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
}

func TestLoadConfigWithByteOrderMark(t *testing.T) {
	for _, text := range []string{"\uFEFFfail: open\r\n", "\xff\xfef\x00a\x00i\x00l\x00:\x00 \x00o\x00p\x00e\x00n\x00"} {
		got, err := load(write(t, text))
		if err != nil || got.Fail != client.FailOpen {
			t.Errorf("%q: %v, %v", text, got.Fail, err)
		}
	}
}

// Each problem is reported with its line and field.
func TestLoadConfigRefuses(t *testing.T) {
	tests := []struct{ name, text, want string }{
		{"unknown field", "fail: open\nlimitr: x", "line 2: limitr: unknown field"},
		{"unknown field of a route", "routes:\n- pattern: /\n  runs: true", "line 3: routes[0].runs: unknown field"},
		{"unknown field of anonymous", "anonymous:\n  limit: 5", "line 2: anonymous.limit: unknown field"},
		{"errors", "errors: keep", `line 1: errors: must be pass, replace_5xx or replace, is "keep"`},
		{"given twice", "fail: open\ntimeout: 1s\nfail: closed", "line 3: fail: is given twice, first on line 1"},
		{"alias", "limiter: &a h:1\nfail: *a", `line 2: fail: must be open or closed, is "h:1"`},
		{"list at the top", "- fail", "line 1: must be a mapping, is a list"},
		{"text at the top", "fail", "line 1: must be a mapping, is text"},
		{"two documents", "fail: open\n---\nfail: open", "line 2: a second YAML document"},
		{"no YAML", "fail: [", "not YAML"},
		{"a flag", "upstream: http://127.0.0.1:9000", "line 1: upstream: is a flag of sluice gateway, not a field of this file: use --upstream"},
		{"braces", "routes: [{pattern: GET /files/{id}}]", "line 1: not YAML: did not find expected ',' or '}'; put quotes around a pattern with braces"},
		{"tab", "routes:\n\t- pattern: /x", "line 2: not YAML: found character that cannot start any token; the line is indented with a tab: use spaces"},
		{"no text", "\nfail: \xff", "line 2: not UTF-8 text: save the file as UTF-8"},
		{"limiter", "\nlimiter: http://sluice:7070", `line 2: limiter: "http://sluice:7070" is a URL: write sluice:7070`},
		{"limiter in a list", "limiter: [a:7070, http://b:7070]", `line 1: limiter: "http://b:7070" is a URL: write b:7070`},
		{"limiter without nodes", "limiter: []", "line 1: limiter: must name at least one node"},
		{"limiter with a number", "limiter: [7070]", "line 1: limiter[0]: must be text, is a number"},
		{"unlimited run", "routes:\n- pattern: /x\n  run: true\n  unlimited: true", "line 4: routes[0].unlimited: a route with run cannot be unlimited"},
		{"limiter empty", "limiter:", "line 1: limiter: must be text, is empty"},
		{"fail", "fail: shut", `line 1: fail: must be open or closed, is "shut"`},
		{"fail as YAML's no", "fail: false", "line 1: fail: must be open or closed, is false"},
		{"timeout without a unit", "timeout: 50", "line 1: timeout: must be a duration with a unit"},
		{"an allowance of nothing", "allowance: {total: 0}", "line 1: allowance.total: must be from 1 to 1000000, is 0"},
		{"an allowance without fields", "allowance: 10", "line 1: allowance: must be"},
		{"timeout a list", "timeout: [50ms]", "line 1: timeout: must be a duration"},
		{"timeout too long", "timeout: 1m", "line 1: timeout: must be from 1ms to 10s, is 1m"},
		{"timeout negative", "timeout: -1s", "line 1: timeout: must be from"},
		{"limiting", "limiting: false", "line 1: limiting: must be off or on"},
		{"memory without a size", "memory: {prompts: lots}", "line 1: memory.prompts: must be a size"},
		{"memory without a unit", "memory: {connections: 512}", "line 1: memory.connections: must be at least 1MiB"},
		{"ceiling in days", "sync_ceiling: 2d", "line 1: sync_ceiling: must be from 10ms to 1d, is 2d"},
		{"ceiling", "fail: open\nsync_ceiling: 0s", "line 2: sync_ceiling: must be from 10ms to 1d, is 0s"},
		{"policy missing", "policy: missing", "line 1: policy: "},
		{"policy broken", "policy: broken", "line 1: tiers: must be a mapping"},
		{"policy without a default", "policy: nodefault\nanonymous: {tier: low}", "line 1: policy: keys that are not listed in the policy would have no tier"},
		{"anonymous pro that is missing", "policy: policy.yaml\nanonymous: {tier: pro}", `line 2: anonymous.tier: the policy has no tier "pro"`},
		{"tiers without a policy", "routes: [{pattern: /, tiers: [gold]}]", `the policy has no tier "gold": set policy to the nodes' policy file`},
		{"anonymous", "policy: policy.yaml\nanonymous:\n  tier: none", "line 3: anonymous.tier: the policy has no tier"},
		{"anonymous with limits that are none", "policy: calls\nanonymous: {tier: =0/1m}", "line 2: anonymous.tier: the limit of window 1 must be from 1 to"},
		{"anonymous with limits, and no call_limits", "policy: policy.yaml\nanonymous: {tier: =60/1m}", "line 2: anonymous.tier: calls may not bring limits: the policy has no call_limits"},
		{"anonymous no mapping", "anonymous: pro", "line 1: anonymous: must be a mapping, is text"},
		{"proxy", "trusted_proxies:\n- 10.0.0.0/8\n- example.com", "line 3: trusted_proxies[1]: must be an IP address or a network"},
		{"proxy beyond", "trusted_proxies: [10.0.0.0/33]", "line 1: trusted_proxies[0]: must be an IP address or a network"},
		{"proxy, IPv4 in IPv6", "trusted_proxies: ['::ffff:10.0.0.0/104']", "must be written as an IPv4 network"},
		{"proxies no list", "trusted_proxies: 10.0.0.0/8", "line 1: trusted_proxies: must be a list, is text"},
		{"routes empty", "routes:", "line 1: routes: must be a list, is empty"},
		{"route no mapping", "routes:\n- POST /x", "line 2: routes[0]: must be a mapping, is text"},
		{"overlapping patterns", "routes:\n- pattern: GET /\n- pattern: /search", "neither pattern is more specific: merge the two routes, or narrow one"},
		{"no pattern", "routes:\n- run: true", "line 2: routes[0]: pattern is required"},
		{"pattern without slash", "routes:\n- pattern: POST x", `line 2: routes[0].pattern: "POST x" is not a valid route pattern. Use a path`},
		{"pattern with host", "routes:\n- pattern: example.com/x", `"example.com/x" is not a valid route pattern. Use a path`},
		{"pattern broken", "routes:\n- pattern: /{x}y", `line 2: routes[0].pattern: "/{x}y" is not a valid route pattern. Use a path`},
		{"method in small letters", "routes:\n- pattern: post /x", `"post /x" is not a valid route pattern. Use a path`},
		{"star", "routes:\n- pattern: /x\n- pattern: /admin/*", `line 3: routes[1].pattern: "/admin/*" is not a valid route pattern. Use a path`},
		{"pattern twice", "routes:\n- pattern: /x\n- pattern: /x", `line 3: routes[1].pattern: "/x" and "/x" match`},
		{"patterns overlap", "routes:\n- pattern: /{a}/x\n- pattern: /y\n- pattern: /x/{b}", `line 4: routes[2].pattern: "/x/{b}" and "/{a}/x" match`},
		{"run a text", "routes:\n- {pattern: /, run: 'yes'}", "line 2: routes[0].run: must be true or false"},
		{"public run", "routes:\n- pattern: /\n  run: true\n  public: true", "line 4: routes[0].public: a route with run cannot be public"},
		{"public tiers", "policy: policy.yaml\nanonymous: {tier: low}\nroutes:\n- {pattern: /, tiers: [high], public: true}", "line 4: routes[0].public: a route with tiers cannot be public"},
		{"unknown tier", "routes:\n- pattern: /\n  tiers:\n  - free\n  - gold", `line 5: routes[0].tiers[1]: the policy has no tier "gold"`},
		{"no tiers", "routes:\n- {pattern: /, tiers: []}", "line 2: routes[0].tiers: must list at least one tier"},
		{"tiers nobody has", "routes:\n- {pattern: /, tiers: [pro]}", "line 2: routes[0].tiers: no key could use this route"},
		{"too many routes", "routes:\n" + strings.Repeat("- {pattern: /}\n", 1001), "line 1: routes: must have at most 1000 entries, has 1001"},
		{"too long", strings.Repeat("#\n", 1<<19) + "#", "the file is too large"},
		{"too deep", "routes: " + strings.Repeat("[", 40) + strings.Repeat("]", 40), "not YAML"},
		{"prefixes no list", "key_prefixes: sk_", "line 1: key_prefixes: must be a list, is text"},
		{"prefix empty", "key_prefixes:\n- sk_\n- ''", "line 3: key_prefixes[1]: must not be empty"},
		{"prefix too short", "key_prefixes: [k]", "line 1: key_prefixes[0]: must be 2 to 64 characters long"},
		{"prefix with a blank", "key_prefixes: [sk live]", "line 1: key_prefixes[0]: must be 2 to 64 characters long"},
		{"too many prefixes", "key_prefixes: [" + strings.Repeat("sk_,", 21) + "]", "line 1: key_prefixes: must have at most 20 entries, has 21"},
		{"cors without origins", "cors: {}", "line 1: cors: origins is required"},
		{"cors empty", "cors:", "line 1: cors: must be a mapping, is empty"},
		{"cors for nobody", "cors: {origins: []}", "line 1: cors.origins: must list at least one origin"},
		{"cors, another field", "cors:\n  origin: x", "line 2: cors.origin: unknown field; the fields here are origins"},
		{"origin with a path", "cors:\n  origins:\n  - https://a.example\n  - https://b.example/", "line 4: cors.origins[1]: must be * or an origin"},
		{"origin without a scheme", "cors: {origins: [app.example]}", "line 1: cors.origins[0]: must be * or an origin"},
		{"origin with the scheme's port", "cors: {origins: ['https://app.example:443']}", "line 1: cors.origins[0]: must be"},
		{"origins of a domain", "cors: {origins: ['https://*.example']}", "line 1: cors.origins[0]: must be"},
		{"all origins and one", "cors: {origins: ['*', 'https://a.example']}", "line 1: cors.origins[0]: * allows every origin"},
		{"refusal of an unknown code", "refusals:\n  teapot: {message: x}", "line 2: refusals.teapot: unknown field; the fields here are invalid_api_key"},
		{"refusal without words", "refusals:\n  gone: {}", "line 2: refusals.gone: must have either a message, or a body"},
		{"refusal with both", "refusals:\n  gone: {message: a, body: b}", "line 2: refusals.gone: cannot have both message and body"},
		{"refusal's type alone", "refusals:\n  gone: {message: a, type: text/html}", "line 2: refusals.gone.type: sets the media type of body"},
		{"refusal of no type", "refusals:\n  gone:\n    body: a\n    type: html/", "line 4: refusals.gone.type: must be a media type"},
		{"another key by mistake", "key_prefixes: [ab_]\nab_secret: 1", "line 2: ab_…: unknown field"},
		{"a key by mistake", "sk_live_secret: 1", "line 1: sk_live_…: unknown field"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			path := write(t, test.text)
			_, err := load(path)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Fatalf("error is %v, want %q", err, test.want)
			}
			if !strings.HasPrefix(err.Error(), path+": ") || strings.Contains(err.Error(), "secret") {
				t.Errorf("error is %v", err)
			}
		})
	}
}

func TestAllProblemsAreReported(t *testing.T) {
	_, err := load(write(t, "timeout: 1\nroutes:\n- {}\nfail: 1\n"))
	if err == nil {
		t.Fatal("no error")
	}
	if lines := strings.Split(err.Error(), "\n"); len(lines) != 3 || !strings.Contains(lines[0], "line 1") || !strings.Contains(lines[2], "line 4") {
		t.Errorf("error is %v", err)
	}
}

func TestMissingFile(t *testing.T) {
	_, err := load("missing.yaml")
	if err == nil || !strings.HasPrefix(err.Error(), "missing.yaml: ") {
		t.Errorf("error is %v", err)
	}
}

func TestPolicyThatListsAllKeysNeedsNoDefaultTier(t *testing.T) {
	if _, err := load(write(t, "policy: listed\nanonymous: {tier: low}\n")); err != nil {
		t.Error(err)
	}
}

func TestNumbersWithLeadingZeros(t *testing.T) {
	c, err := load(write(t, "allowance: {per_key: 08, total: 0100}"))
	if err != nil || c.Allowance.PerKey != 8 || c.Allowance.Total != 100 {
		t.Errorf("got %+v, %v", c.Allowance, err)
	}
	if _, err := load(write(t, "memory: {connections: 0100000000}")); err == nil || !strings.Contains(err.Error(), "leading zero") {
		t.Errorf("got %v", err)
	}
}

func TestSpelledOutValuesAndAliases(t *testing.T) {
	c, err := load(write(t, `
x-run: &run {run: true, cost: 1k}
timeout: 2 seconds
memory: {prompts: 1.5 GB}
allowance: {total: 10_000}
routes: [{<<: *run, pattern: /a}, {<<: *run, pattern: /b, cost: 2}]`))
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.Timeout, c.Memory.Prompts, c.Allowance.Total, c.Routes[0].Cost, c.Routes[1].Cost, c.Routes[1].Run)
	if want := "2s 1500000000 10000 1000 2 true"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	_, err = load(write(t, "x-a: &a {tiers: [gold]}\nroutes: [{<<: *a, pattern: /a}, {<<: *a, pattern: /b}]"))
	if text := fmt.Sprint(err); !strings.Contains(text, "line 1: routes[0].tiers[0]") || strings.Contains(text, "routes[1]") {
		t.Errorf("a problem in a shared block: %v", err)
	}
}

func TestMistakesInTheAllowance(t *testing.T) {
	for text, want := range map[string]string{
		"allowance: {}":                          "[]", // ready for the line that fails open
		"fail: open\nallowance: {per_key: 1000}": "use up the whole fail-open allowance",
		"fail: open\nallowance: {}":              "[]",
	} {
		c, err := load(write(t, text))
		if got := fmt.Sprint(c.Mistakes()); err != nil || !strings.Contains(got, want) {
			t.Errorf("%q: %s, %v; want %q", text, got, err, want)
		}
	}
}

func TestWrongPrices(t *testing.T) {
	const model, route = "models: {a: {input: 1, output: 1}}\n", "routes: [{pattern: /, api: openai, %s}]"
	for text, want := range map[string]string{
		"models: {}":     "models: must have 1 to",
		"models: [a]":    "models: must be a mapping",
		"models: {a: 1}": "models.a: must be a mapping",
		"models: {a: }":  "models.a:",
		"models: {a: {input: 1, output: 1, service_tier: 2}}":          "models.a.service_tier: must be a mapping from the option's values",
		"models: {a: {input: 1, output: 1, speed: {fast: 0}}}":         "models.a.speed.fast: must be a factor above 0",
		"models: {a: {input: 1, output: 1, speed: {fast: }}}":          "models.a.speed.fast: must be a factor above 0",
		"models: {a: {input: 1, output: 1, tools: {maps: 1}}}":         "web_search",
		"models: {a: {input: 1}}":                                      "models.a: output is required",
		"models: {a: {input: -1, output: 1}}":                          "models.a.input: must be 0 or a positive decimal number",
		"models: {a: {input: 1, output: 1, tiers: [gold]}}":            `models.a.tiers[0]: the policy has no tier "gold"`,
		"models: {a: {input: 1, output: 1}, a: {input: 1, output: 1}}": "given twice",
		"models: {a: {input: 1, output: 1}, A: {input: 1, output: 1}}": "only in case",
		`models: {"a?*": {input: 1, output: 1}}`:                       "a pattern may contain only",
		fmt.Sprintf(route, "usage: a, plain_usage: b"):                 "plain_usage: would count the same",
		model + fmt.Sprintf(route, "plain_usage: b"):                   "plain_usage: needs usage as well",
		model + fmt.Sprintf(route, "usage: a, plain_usage: a"):         "choose a separate meter",
		model + fmt.Sprintf(route, "usage: a, plain_usage: B"):         "routes[0].plain_usage:",
	} {
		if _, err := load(write(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		model: "models has no effect",
		`models: {a: {input: 1, output: 2}, "*": {input: 1, output: 1}}`:                `"*" is cheaper`,
		`models: {a: {input: 1, output: 1, tiers: [free]}, "*": {input: 1, output: 1}}`: `"*" is cheaper`,
	} {
		if c, err := load(write(t, text)); err != nil || !strings.Contains(fmt.Sprint(c.Mistakes()), want) {
			t.Errorf("%s: error %v, want a warning with %q", text, err, want)
		}
	}
}

func TestWrongUsageRoutes(t *testing.T) {
	for fields, want := range map[string]string{
		"pattern: GET /u, show: limits":              `show: must be usage, is "limits"`,
		"pattern: GET /u, show: usage, respond: {}":  "show: can't be combined with respond",
		"pattern: GET /u, show: usage, public: true": "public: a route with respond or show cannot be public",
		"pattern: GET /u, show: usage, run: true":    "the gateway serves a route with respond or show itself",
	} {
		if _, err := load(write(t, "routes: [{"+fields+"}]")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", fields, err, want)
		}
	}
}
