package decide

import (
	"context"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A Claim is the result of [Service.ClaimReports] for one item.
type Claim struct {
	Rule            // the item's key and tier
	Expected bool   // the key expected a report
	Left     uint32 // units that the key has left, also in a shadow tier; 0 if its holder didn't respond
}

// ClaimReports finds out which of the items are reports of an earlier request's cost. That is the
// case if the key was recently allowed an item with ExpectsReport, on any node. It counts no units.
//
// Both this node and the key's holder remember such requests. The holder knows those that other
// nodes received, and which of them were claimed, so its answer counts. This node's memory is used
// only if the holder knows no request of the key: it is new, or it is down.
func (s *Service) ClaimReports(ctx context.Context, items []Item) []Claim {
	c := s.beginFollowUp(ctx)
	claims := make([]Claim, len(items))
	var calls []*peer.Call
	var places []int
	for i := range items {
		var it resolved
		if err := c.resolve(&it, &items[i], i, nil); err != nil || it.refused != limiter.ReasonNone {
			continue // the policy has changed since the item was decided
		}
		claims[i] = Claim{Rule: Rule{it.key, it.tier, it.tier.Class(), it.sponsor}, Expected: s.Table.Reports().Claim(it.key, c.began)}
		call := peer.ClaimReportCall(it.key, it.tier)
		call.Deadline = c.Deadline()
		calls, places = append(calls, call), append(places, i)
	}
	for i, a := range s.Cluster.Ask(ctx, calls) {
		claims[places[i]].add(&a)
	}
	return claims
}

func (c *Claim) add(a *peer.Answer) {
	if a.ReportTracked {
		c.Expected = a.ReportExpected
	}
	c.Left = a.Decision.Remaining
}

// Envoy returns the current policy's settings for Envoy.
func (s *Service) Envoy() policy.Envoy { return s.rules.Load().policy.Envoy() }
