package admin

import (
	"context"
	"time"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// warmUp returns the longest WarmUp of the windows of a key and its meters. It asks the holder, which blocks.
func (s *service) warmUp(ctx context.Context, key limiter.Key, tier *limiter.Tier, meters []*adminv1.Meter) (longest time.Duration) {
	checks := []limiter.KeyCheck{{Key: key, Tier: tier}}
	for _, m := range meters {
		if of := tier.Meter(m.GetName()); of != nil {
			checks = append(checks, limiter.KeyCheck{Key: key.Meter(m.GetName()), Tier: of})
		}
	}
	for _, windows := range s.Cluster.Peek(ctx, checks, timeoutFor(ctx)) {
		for _, w := range windows {
			longest = max(longest, w.WarmUp)
		}
	}
	return longest
}
