package decide

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

func TestAFollowUpTakesUnitsAndIsInNoMetric(t *testing.T) {
	now := limiter.Instant(time.Hour)
	s := newService(t, &now, nil)
	item := Item{Rule: &Rule{Key: s.Hasher.Key("rule"), Tier: s.Policy.DefaultTier()}, Cost: 1}
	for _, want := range []bool{true, false} {
		if r, err := s.CheckRule(t.Context(), item); err != nil || r.Allowed != want {
			t.Errorf("allowed: %v, %v; want %v", r.Allowed, err, want)
		}
	}
	if n := s.Metrics.Tier("small").Denials(limiter.ReasonRateLimited); n != 0 {
		t.Errorf("the metrics have %d denials", n)
	}
	c := s.Begin(t.Context(), metrics.Check, "")
	_, err := c.One(item)
	if c.End(&err); s.Metrics.Tier("small").Denials(limiter.ReasonRateLimited) != 1 {
		t.Error("the metrics lack the denial of a call")
	}
}
