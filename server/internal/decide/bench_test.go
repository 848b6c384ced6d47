package decide

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// BenchmarkCounts compares a listed key that has one count with one that also counts for its organization.
func BenchmarkCounts(b *testing.B) {
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers: {pro: {windows: [{limit: 900000000, per: 1s}]}}
organizations: {acme: {tier: pro}}
keys: [{sha256: '%s', tier: pro}, {sha256: '%s', tier: pro, organization: acme}]
`, policy.HashKey("one"), policy.HashKey("two")))
	if err != nil {
		b.Fatal(err)
	}
	for _, key := range []string{"one", "two"} {
		for _, size := range []int{1, 100} {
			b.Run(fmt.Sprintf("counts=%s/checks=%d", key, size), func(b *testing.B) {
				now := limiter.Instant(time.Hour)
				s := newService(b, &now, func(c *Config) { c.Policy = p })
				items, results := slices.Repeat([]Item{{Key: key}}, size), make([]Result, size)
				b.ReportAllocs()
				for b.Loop() {
					now += limiter.Instant(time.Microsecond)
					c := s.Begin(b.Context(), metrics.CheckBatch, "")
					err := c.Each(items, results)
					if c.End(&err); err != nil || !results[0].Allowed {
						b.Fatal(err, results[0])
					}
				}
			})
		}
	}
}
