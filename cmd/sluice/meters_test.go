package main

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

var metered = `
tiers:
  std:
    windows: [{limit: 60, per: 1d}]
    concurrent: 1
    meters: {tokens: [{limit: 1000, per: 1d}], search: [{limit: 2, per: 1d}]}
  plain: {windows: [{limit: 60, per: 1d}], concurrent: 1, meters: {search: unlimited, tokens: unlimited}}
default_tier: std
call_limits: {limit: 5000, per: 1d, concurrent: 2}
organizations: {acme: {tier: std}}
keys:
  - {sha256: ` + policy.HashKey("sk_own") + `, name: Own, meters: {tokens: [{limit: 50, per: 1d}]}}
`

// answers runs a command for gateways, and requires its exit code and that its output matches pattern.
func (c *twoNodes) answers(code int, pattern string, args ...string) string {
	c.Helper()
	got, stdout, stderr := c.commandAtAddr(args)
	if got != code || !regexp.MustCompile(pattern).MatchString(stdout+stderr) {
		c.Errorf("%v: exit code %d, want %d and %s in\n%s", args, got, code, pattern, stdout+stderr)
	}
	return strings.TrimSpace(stdout)
}

// has requires that a page of the node that gets the calls has these texts. With a form it posts that.
func (c *twoNodes) has(path, form string, texts ...string) {
	c.Helper()
	method := http.MethodGet
	if form != "" {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(c.Context(), method, "http://"+c.calledAdmin+path, strings.NewReader(form))
	if err != nil {
		c.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		c.Fatal(err)
	}
	defer res.Body.Close()
	page, _ := io.ReadAll(res.Body)
	for _, text := range texts {
		if !strings.Contains(string(page), text) {
			c.Errorf("%s lacks %s", path, text)
		}
	}
}

func TestMeters(t *testing.T) {
	t.Parallel()
	cluster := startTwoNodesWith(t, metered)
	run := func(name string, test func(c *twoNodes)) {
		t.Run(name, func(t *testing.T) {
			c := *cluster
			c.T = t
			test(&c)
		})
	}
	run("check, top and reset", func(c *twoNodes) {
		c.answers(0, `remaining +58 of 60\nsearch +1 of 2\ntokens +100 of 1000\n`, "check", "--key", "sk_a", "--cost", "2;tokens=900", "--meter", "search=1")
		c.answers(1, `(?s)^denied: .* \(tokens\)\n.*\n1000 tokens per 1d +900 +100 `, "check", "--key", "sk_a", "--meter", "tokens=101")
		c.answers(1, `(?s)"tokens": \{\s+"limit": 1000,.*"denied_by": "tokens"`, "check", "--key", "sk_a", "--meter", "tokens=101", "-o", "json")
		c.says(0, ` std +2 \(tokens\) `, "top")
		c.says(0, ` 900 \(90 %\) +1000 tokens per 1d\n`, "top", "--by", "used")
		c.says(0, `\n60 per 1d +2 +58 .*\n2 search per 1d +1 +1 .*\n1000 tokens per 1d +900 +100 `, "inspect", "--key", "sk_a")
		c.says(0, `tokens: unlimited in this tier`, "inspect", "--key", "sk_a", "--tier", "plain")
		c.has("/metrics", "", `sluice_meter_denials_total{meter="tokens",tier="std"} 2`+"\n", `sluice_meter_units_total{kind="checked",meter="tokens",tier="std"} 900`+"\n")
		c.says(0, `cleared \(tokens\)\n`, "reset", "--key", "sk_a", "--meter", "tokens")
		c.says(0, `cleared \(requests, search\)\n`, "reset", "--key", "sk_a")
		c.says(0, `no usage to clear`, "reset", "--key", "sk_a")
	})
	run("a reset ends remembered denials", func(c *twoNodes) {
		c.admin = c.calledAdmin
		for key := range strings.FieldsSeq("k1 k2 k3 k4 k5 k6 k7 k8") { // the other node holds some
			c.call(3, "check", "--key", key, "--tier", "=9/1d;pages=2/1d", "--meter", "pages=1")
			c.says(0, `cleared \(pages\)`, "reset", "--key", key, "--meter", "pages")
			c.answers(0, `pages +1 of 2`, "check", "--key", key, "--tier", "=9/1d;pages=2/1d", "--meter", "pages=1")
		}
	})
	run("several keys", func(c *twoNodes) {
		c.answers(0, `key 1 .*\n  tokens +10 of 50 .*\norganization acme .*\n  tokens +960 of 1000 `, "check", "--key", "sk_own", "--organization", "acme", "--meter", "tokens=40")
		c.answers(1, `^denied: .* \(tokens\)\n`, "check", "--key", "sk_own", "--organization", "acme", "--meter", "tokens=40")
		c.says(0, `\n50 tokens per 1d +40 +10 `, "inspect", "--name", "Own")
		c.says(0, `\n1000 tokens per 1d +40 +960 `, "inspect", "--organization", "acme")
		c.says(0, `cleared \(tokens\)`, "reset", "--organization", "acme", "--meter", "tokens")
	})
	run("leases", func(c *twoNodes) {
		lease := c.answers(0, ``, "acquire", "--key", "sk_b", "--ttl", "10m", "--meter", "tokens=800")
		c.answers(1, `\(tokens\)\n.*\ntokens left: 200 of 1000 \(800 reserved by leases\)`, "acquire", "--key", "sk_b", "--reserve", "0;tokens=300")
		c.says(0, `tokens: 800 of the used units are reserved`, "inspect", "--key", "sk_b")
		c.has("/statusz", "key=sk_b", "tokens per 1d", "800 tokens reserved")
		c.answers(0, `^released; settled tokens=70\n`, "release", "--lease-id", lease, "--cost", "tokens=70")
		c.answers(0, `already settled`, "release", "--lease-id", lease, "--meter", "tokens=70")
		c.answers(2, `the reported cost is ignored`, "release", "--lease-id", lease, "--meter", "tokens=90")
		c.says(0, `\n60 per 1d +0 (?s:.*)tokens per 1d +70 +930 .*\n\n`, "inspect", "--key", "sk_b")
		c.has("/metrics", "", `{kind="reserved",meter="tokens",tier="std"} 800`+"\n", `{kind="settled",meter="tokens",tier="std"} 70`+"\n")
		lease = c.answers(0, ``, "acquire", "--key", "sk_b", "--ttl", "10m")
		c.answers(2, `--meter: meter tokns is not known.*the lease was released`, "release", "--lease-id", lease, "--meter", "tokns=1")
		c.says(0, `runs: 0 of 1`, "inspect", "--key", "sk_b")
	})
	run("a reservation of meters alone is no run", func(c *twoNodes) {
		c.answers(0, ``, "acquire", "--key", "sk_r", "--ttl", "10m", "--reserve", "0;tokens=300")
		c.says(0, `runs: 0 of 1\nreservations: 1\n.* holds\n.* meters\n`, "inspect", "--key", "sk_r")
	})
	run("a key that has used only meters", func(c *twoNodes) {
		for key, tier := range map[string]string{"sk_c": "std", "sk_d": "=9/1d;images=2/1d"} {
			meter := map[string]string{"sk_c": "search", "sk_d": "images"}[key]
			c.answers(0, meter+` +1 of 2`, "check", "--key", key, "--tier", tier, "--cost", "0", "--meter", meter+"=1")
			out := c.says(0, `"found": true`, "inspect", "--key", key, "-o", "json")
			identity := regexp.MustCompile(`"identity": "(\w+)"`).FindStringSubmatch(out)[1]
			c.says(0, `\n2 `+meter+` per 1d +1 +1 `, "inspect", "--hash", identity[:9])
			c.says(0, `cleared \(`+meter+`\)`, "reset", "--hash", identity)
		}
		c.has("/metrics", "", `{kind="checked",meter="(call)",tier="(call)"} `)
		c.answers(0, ``, "acquire", "--key", "sk_e", "--limit", "9/1d;images=2/1h,3/1d", "--runs", "1", "--meter", "images=1")
	})
	run("mistakes", func(c *twoNodes) {
		c.answers(2, `--meter: meter tokns is not known: the policy has search, tokens`, "check", "--key", "sk_f", "--meter", "tokns=1")
		c.answers(2, `--meter: meter tokns is not known`, "check", "--key", "sk_f", "--key", "sk_g", "--meter", "tokns=1")
		c.answers(2, `--meter: must be a name and a number`, "check", "--key", "sk_f", "--meter", "tokens")
		c.answers(2, `--meter: must be a name and a number`, "check", "--key", "sk_f", "--meter", "tokens=-1")
		c.says(0, `no usage to clear\. Check the spelling of --meter`, "reset", "--key", "sk_f", "--meter", "serch")
		c.answers(2, `--meter: names the same meter twice`, "check", "--key", "sk_f", "--cost", "1;tokens=1", "--meter", "tokens=2")
		c.answers(2, `--cost: a meter's name must be`, "check", "--key", "sk_f", "--cost", "1;Tokens=1")
		c.says(2, `--meter: a meter's name must be`, "reset", "--key", "sk_f", "--meter", "sk_f")
		c.says(2, `--meter: is empty`, "reset", "--key", "sk_f", "--meter", "")
	})
	run("policy check", func(c *twoNodes) {
		for output, want := range map[string]string{
			"text": `(?s)limits .*\n +2 search per 1d +from the tier\n +50 tokens per 1d +from its entry\n.*\n +1000 tokens per 1d`,
			"json": `(?s)"tokens": \[\s+\{\s+"limit": 1000,.*"tokens": \[\s+\{\s+"limit": 50,`,
		} {
			if _, out, _ := command(c.T, "", "policy", "check", c.policy, "--key", "sk_own", "-o", output); !regexp.MustCompile(want).MatchString(out) {
				c.Errorf("want %s in\n%s", want, out)
			}
		}
	})
}
