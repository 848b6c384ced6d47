package policy

import (
	"fmt"
	"strings"
	"testing"
)

func withEnvoy(envoy string) string {
	return "tiers: {free: {windows: [{limit: 1}]}}\nenvoy:\n" + envoy
}

func TestEnvoy(t *testing.T) {
	p, err := Parse([]byte(withEnvoy(`  charges: [{domain: llm, rule: user.tokens}]
  together: true
  merge_domains: true
  headers: {limit: RateLimit-Limit, remaining: RateLimit-Remaining, reset: RateLimit-Reset}
`)))
	if err != nil {
		t.Fatal(err)
	}
	e := p.Envoy()
	if got := fmt.Sprint(e.Charges, e.Together, e.MergeDomains, *e.Headers); got != "[{llm user.tokens 3}] true true {RateLimit-Limit RateLimit-Remaining RateLimit-Reset}" {
		t.Error(got)
	}
	seen := map[string]string{p.Fingerprint(): "the first"}
	for _, other := range []string{"  {}", "  together: true", "  merge_domains: true", "  charges: [{domain: a, rule: b}]", "  charges: [{domain: ab, rule: b}]", "  headers: {limit: a, remaining: b, reset: c}", "  headers: {}", "  api_key_budgets: true", "  {together: true, api_key_budgets: true}"} {
		p, err := Parse([]byte(withEnvoy(other)))
		if err != nil {
			t.Error(other, err)
			continue
		}
		if same := seen[p.Fingerprint()]; same != "" {
			t.Errorf("%s has the fingerprint of %s", other, same)
		}
		seen[p.Fingerprint()] = other
	}
	plain, _ := Parse([]byte("tiers: {free: {windows: [{limit: 1}]}}"))
	if seen[plain.Fingerprint()] != "  {}" {
		t.Error("a policy that says nothing about Envoy has another fingerprint than without the field")
	}
}

func TestMistakesAboutEnvoy(t *testing.T) {
	for text, want := range map[string]string{
		"  domains: []":                      "line 3: envoy.domains: unknown field; the fields here are charges, together, merge_domains, headers",
		"  together: 1":                      "line 3: envoy.together: must be true or false",
		"  charges: {domain: a}":             "line 3: envoy.charges: must be a list",
		"  charges: [{domain: a}]":           "line 3: envoy.charges[0].rule: is required",
		"  charges: [{domain: '', rule: b}]": "line 3: envoy.charges[0].domain: must not be empty",
		"  charges:\n  - {domain: a, rule: b}\n  - {domain: a, rule: b}": "line 5: envoy.charges[1]: is given twice, first on line 4",
		"  headers: {limit: a, remaining: b}":                            "line 3: envoy.headers.reset: is required",
		"  headers:\n    {limit: 'a b', remaining: b, reset: c}":         "line 4: envoy.headers.limit: must be a header name",
	} {
		if _, err := Parse([]byte(withEnvoy(text))); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q:\ngot  %v\nwant %s", text, err, want)
		}
	}
}
