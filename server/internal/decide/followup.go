package decide

import (
	"context"
	"math"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A port may need more of the cluster for a rule than the decision of its call. Such a follow-up is no request of a client, so metrics, log and
// traces do not have it. It blocks until the deadline of its context at most.

func (s *Service) beginFollowUp(ctx context.Context) Call {
	c := Call{service: s, ctx: ctx, rules: s.rules.Load(), permits: permits{until: math.MaxInt64}, followUp: true}
	c.resolver = resolver{service: s, rules: c.rules, ctx: ctx, lookups: lookups{wait: SkipLookups}}
	c.began, c.wall = s.Clock()
	c.now = c.began
	return c
}

// CheckRule decides an item with a Rule as a follow-up.
func (s *Service) CheckRule(ctx context.Context, item Item) (Result, error) {
	c := s.beginFollowUp(ctx)
	return c.One(item)
}

// GiveBack removes up to units from the key's windows, of those admitted in the last per. It blocks until the cluster has
// answered, or about until the deadline of ctx. nil does not say how many were removed; after an error they may be removed or
// not. k is the key of a Rule. It needs no Call, and does not count as one in metrics.
func (s *Service) GiveBack(ctx context.Context, k limiter.Key, units limiter.Cost, per time.Duration) error {
	c := s.beginFollowUp(ctx)
	_, err := c.askOnce(peer.RefundCall(k, units, per), nil)
	return err
}
