package decide

import (
	"context"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A Claim is the result of [Service.ClaimReports] for one item.
type Claim struct {
	Expected bool // the key expected a report
	// Counts has the key's count, and then those that it also takes from. It is empty if the item is
	// invalid, or names an organization for which another item counts.
	Counts []ClaimedCount
}

// A ClaimedCount is one of the counts that a report belongs to.
type ClaimedCount struct {
	Rule
	Cost limiter.Cost
	Left uint32 // units that the count has left, also in a shadow tier; 0 if its holder didn't respond
}

// ClaimReports finds out which of the items are reports of an earlier request's cost. That is the
// case if the key was recently allowed an item with ExpectsReport, on any node. It counts no units.
//
// Both this node and the key's holder remember such requests. The holder knows those that other
// nodes received, and which of them were claimed, so its answer counts. This node's memory is used
// only if the holder knows no request of the key: it is new, or it is down.
func (s *Service) ClaimReports(ctx context.Context, items []Item) []Claim {
	c := s.beginFollowUp(ctx)
	all := make([]resolved, len(items))
	c.resolveTogether(all, items, func(place int, _ error) bool {
		all[place] = resolved{} // the policy has changed since the item was decided
		return true
	})
	c.resolver.absorbOrganizations(all)
	claims := make([]Claim, len(items))
	var calls []*peer.Call
	for i := range all {
		if it := &all[i]; it.tier != nil && it.refused == limiter.ReasonNone && !it.isAbsorbed {
			calls = c.claimHere(&claims[i], it, calls)
		}
	}
	answers := s.Cluster.Ask(ctx, calls)
	for i := range claims {
		answers = claims[i].add(answers)
	}
	return claims
}

// claimHere fills in what this node knows about an item, and appends a call for each of its counts.
func (c *Call) claimHere(claim *Claim, key *resolved, calls []*peer.Call) []*peer.Call {
	for i, it := range c.resolver.countsOf(nil, key) {
		if expected := c.service.Table.Reports().Claim(it.key, c.began); i == 0 {
			claim.Expected = expected
		}
		claim.Counts = append(claim.Counts, ClaimedCount{Rule: Rule{it.key, it.tier, it.tier.Class(), it.sponsor}, Cost: it.cost})
		call := peer.ClaimReportCall(it.key, it.tier)
		call.Deadline = c.Deadline()
		calls = append(calls, call)
	}
	return calls
}

// add takes the answers for the claim's counts from the front of answers, and returns the rest.
func (c *Claim) add(answers []peer.Answer) []peer.Answer {
	for i := range c.Counts {
		c.Counts[i].Left = answers[i].Decision.Remaining
	}
	if len(c.Counts) > 0 && answers[0].ReportTracked {
		c.Expected = answers[0].ReportExpected
	}
	return answers[len(c.Counts):]
}

// Envoy returns the current policy's settings for Envoy.
func (s *Service) Envoy() policy.Envoy { return s.rules.Load().policy.Envoy() }
