package envoyrules

import (
	"fmt"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

// Wherever somebody has pasted an API key, no error and no warning repeats it.
func TestProblemsHaveNoKey(t *testing.T) {
	const (
		limit = "rate_limit: {unit: day, requests_per_unit: 1}"
		head  = "domain: shop\ndescriptors:\n  - {key: user, " + limit + "}\n"
	)
	for _, key := range []string{"sk_live_abc", "4eC39HqLyjWDarjtT1zdp7dc", "550e8400-e29b-41d4-a716-446655440000"} {
		for _, c := range []struct{ text, want string }{
			{head + "KEY: 1", "line 4: …: unknown field"},
			{head + "  - *KEY", "line 4: not YAML: unknown anchor '…'"},
			{head + "  - &KEY {key: a, metadata: *KEY}", "line 4: the alias *… refers to a value"},
			{head + "  - {key: a, value: KEY}", "line 4: …: has no rate_limit"},
			{head + "  - {key: a, value: KEY, " + limit + "}\n  - {key: a, value: KEY, " + limit + "}", `line 5: key: "…" already has a descriptor in 0123456789ab.yaml, line 4`},
			{head + "  - {key: a, metadata: {KEY: 1, KEY: 2}, " + limit + "}", "line 4: …: overrides the same field on line 4"},
			{head + "  - {key: a, rate_limit: {unit: KEY}}", `line 4: unit: is "…"`},
			{head + "  - {key: a, rate_limit: {unlimited: true, replaces: [{name: KEY}]}}", `is named "…"`},
			{"domain: KEY", `line 1: domain: "…" has no descriptors`},
			{"domain: KEY", `line 1: domain: "…" is also defined in 0123456789ab.yaml`},
		} {
			file := File{"0123456789ab.yaml", []byte(strings.ReplaceAll(c.text, "KEY", key))}
			files := []File{file, {"good.yaml", []byte(strings.Replace(head, "shop", "good", 1))}}
			if strings.Contains(c.want, "is also defined in") {
				files = append(files, file)
			}
			config, err := parseAfter(nil, files, false)
			if got := fmt.Sprint(err, config.Warnings()); !strings.Contains(got, c.want) || strings.Contains(got, key) {
				t.Errorf("%s\nthe problems are %s, want %q and no key", file.Text, got, c.want)
			}
		}
		config, err := parseAfter(nil, []File{{"a.yaml", []byte(head + "  - {key: a, value: " + key + ", " + limit + "}")}}, false)
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(config.CheckCharges([]policy.EnvoyRule{{Domain: "shop", Rule: key}, {Domain: key, Rule: "user"}}, "policy.yaml"))
		if !strings.Contains(got, `no rule "…" in the domain "shop"; the domain's rules are user, …`) || strings.Contains(got, key) {
			t.Errorf("the error of charges is %s", got)
		}
	}
}
