package policy

import (
	"strings"
	"testing"
)

func TestLeadingZeros(t *testing.T) {
	const text = "tiers: {free: {windows: [{limit: 5, per: 7d}, {limit: 90, per: calendar_month}], concurrent: 0, max_body: 1024}}\n" +
		"default_tier: free\norganizations: {acme: {tier: free, renews_on: 8}}\n"
	plain, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ old, padded, problem string }{
		{"renews_on: 8", "renews_on: 08", ""},
		{"limit: 5", "limit: 005", ""},
		{"concurrent: 0", "concurrent: 00", ""},
		{"7d", "07d", ""},
		{"1024", "01KiB", ""},
		{"renews_on: 8", "renews_on: 010", "leading zero, which some YAML tools read as an octal number: write 10"},
		{"renews_on: 8", "renews_on: 00", "must be from 1 to 31"},
		{"limit: 90", "limit: 090", "write 90"},
		{"1024", "01024", "write 1024"},
	} {
		p, err := Parse([]byte(strings.Replace(text, c.old, c.padded, 1)))
		switch {
		case c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem)):
			t.Errorf("%s: got %v, want %q", c.padded, err, c.problem)
		case c.problem == "" && (err != nil || p.Fingerprint() != plain.Fingerprint()):
			t.Errorf("%s is not read as %s: %v", c.padded, c.old, err)
		}
	}
}
