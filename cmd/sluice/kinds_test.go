package main

import (
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

// A period may end while this runs, so it looks at counts only in the bucket.
func TestCommandsShowKindsAndZones(t *testing.T) {
	t.Parallel()
	c := startTwoNodesWith(t, `
tiers:
  all:
    time_zone: Asia/Tokyo
    windows: [{limit: 1, per: 1h, burst: 40}, {limit: 900, per: calendar_day}]
    meters: {reads: [{limit: 200, per: 15m, fixed: true}]}
keys: [{sha256: `+policy.HashKey("sk_a")+`}]
`)
	const midnight = `\d{4}-\d\d-\d\d 00:00 \+09:00`
	c.answers(0, `\n1 per 1h \(burst 40\) +30 +10 .*\n900 per calendar_day .*\n200 reads per 15m \(fixed\) `,
		"check", "--key", "sk_a", "--cost", "30", "--meter", "reads=1", "--explain")
	c.answers(0, `(?s)"refill_units": 1,\s+"refill_per_ms": 3600000.*"ends_offset": 32400.*"fixed": true`,
		"check", "--key", "sk_a", "--cost", "0", "--meter", "reads=0", "--explain", "-o", "json")
	c.says(0, `\n1 per 1h \(burst 40\) +30 +10 .*\n900 per calendar_day .* renews `+midnight+`\n200 reads per 15m \(fixed\) `, "inspect", "--key", "sk_a")
	c.says(0, ` 30 \(75 %\) +1 per 1h \(burst 40\)\n`, "top", "--by", "used")
	if page := c.page("sk_a"); !strings.Contains(page, "1 per 1h (burst 40)") || !strings.Contains(page, "200 reads per 15m (fixed)") {
		t.Errorf("the status page lacks the kinds:\n%s", page)
	}
	c.says(0, midnight, "usage", "set", "--key", "sk_a", "--period", "day", "--used", "5")
	c.says(0, `cleared`, "reset", "--key", "sk_a")
	c.says(0, `\n1 per 1h \(burst 40\) +0 +40 `, "inspect", "--key", "sk_a")
}
