package policy

import (
	"fmt"
	"strings"
	"testing"
)

func TestLost(t *testing.T) {
	const tiers = "tiers:\n  free: {windows: [{limit: 10}]}\n  pro: {windows: [{limit: 60}]}\n"
	keys := func(n int) string {
		b := "keys:\n"
		for i := range n {
			b += "  - {sha256: " + HashKey(fmt.Sprint("key ", i)) + "}\n"
		}
		return b
	}
	full := tiers + "default_tier: free\nrequire_known_keys: true\n" + keys(4)
	for name, test := range map[string]struct{ before, after, lost string }{
		"nothing":                  {full, full, ""},
		"more is there":            {tiers, full, ""},
		"half of the keys":         {full, tiers + "default_tier: free\nrequire_known_keys: true\n" + keys(2), ""},
		"most keys":                {full, tiers + "default_tier: free\nrequire_known_keys: true\n" + keys(1), "keys: 3 of 4 keys"},
		"cut behind the tiers":     {full, tiers + "default_tier: free\n", "keys: 4 of 4 keys; require_known_keys: require_known_keys"},
		"a tier":                   {tiers, "tiers:\n  free: {windows: [{limit: 10}]}\n", "tiers: tiers pro"},
		"what calls may bring":     {tiers + "call_limits: {limit: 5}\n", tiers, "call_limits: call_limits"},
		"the default, of the same": {tiers + "default_tier: free\n", tiers, "default_tier: default_tier"},
	} {
		var lost []string
		for _, l := range mustParse(t, test.after).Lost(mustParse(t, test.before)) {
			lost = append(lost, l.Part.String()+": "+l.Detail)
		}
		if got := strings.Join(lost, "; "); got != test.lost {
			t.Errorf("%s: %q, want %q", name, got, test.lost)
		}
	}
}

func TestLostMeter(t *testing.T) {
	with := func(meters string) *Policy {
		p, err := Parse([]byte("tiers: {std: {windows: [{limit: 5, per: 1s}], concurrent: 1, meters: {" + meters + "}}}"))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	one, two := with("search: [{limit: 1, per: 1s}]"), with("search: [{limit: 1, per: 1s}], tokens: [{limit: 1, per: 1s}]")
	if lost := one.Lost(two); len(lost) != 1 || lost[0] != (Loss{Part: PartTiers, Detail: "meters tokens"}) || two.Lost(one) != nil {
		t.Errorf("lost %v, and the other way %v", lost, two.Lost(one))
	}
}
