package cluster

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Rules are what a node needs of the policy. They are immutable. All nodes of a cluster should have the same, and differ only for
// the moment in which they change.
type Rules struct {
	Policy       string                         // fingerprint of the policy, and of the rules for Envoy
	Tier         func(ref string) *limiter.Tier // returns the tier with this Ref, nil if there is none
	Horizon      time.Duration                  // the longest window of any tier
	LargestLimit uint32                         // of all windows of all tiers
	Periods      []time.Duration                // the same; some may be there more than once

	CalendarWindows bool // some tier has one

	changed time.Time // when the node replaced another policy by this one; zero: it started with this one
}

// SetRules has the node decide by r, and gossip say that it does. A call that is under way is decided by the old rules or by the
// new ones. It also forgets the denials that the node repeats for others. r.Tier must not be nil. It locks n.mu. Two calls must
// not run at the same time.
func (n *Node) SetRules(r Rules) {
	if r.changed = n.rules.Load().changed; n.rules.Load().Policy != r.Policy {
		r.changed = time.Now()
	}
	before := n.rules.Swap(&r)
	n.table.SetPeriods(r.Periods)
	n.denials.forgetAll(n.Clock()) // some keys may have more room
	n.do(func(m *ownership.Machine, _ limiter.Instant) { m.LongestWindow = r.Horizon })
	if before.Policy != r.Policy {
		n.announce()
	}
}

// policyAge returns how long ago the node replaced its policy, or 0 if it has not since it started.
func (r *Rules) policyAge() time.Duration {
	if r.changed.IsZero() {
		return 0
	}
	return max(time.Since(r.changed), 1)
}

// reach returns how far back the windows count requests at the time wall. A calendar month always
// counts as 31 days, because any day can be a customer's billing day. A day in a time zone counts as
// 25 hours, which is then the Horizon.
func (r *Rules) reach(wall time.Time) time.Duration {
	const day = 24 * time.Hour
	if !r.CalendarWindows || r.Horizon > day {
		return r.Horizon
	}
	reach := wall.Sub(wall.Truncate(day)) // since 00:00 UTC
	for _, per := range r.Periods {
		reach = max(reach, per)
	}
	return reach
}

// tier returns the tier that counts for a call, nil if this node has no such tier.
func (n *Node) tier(c *peer.Call) *limiter.Tier {
	if c.Of != nil {
		return c.Of
	}
	tier := n.rules.Load().tierWithQuota(c.Tier, c.Quota)
	if tier == nil {
		return nil
	}
	return tier.For(c.Class)
}

// tierWithQuota returns the tier or meter with this Ref under a customer's quota, or nil if there is none.
func (r *Rules) tierWithQuota(ref string, quota limiter.Quota) *limiter.Tier {
	if quota == (limiter.Quota{}) {
		return r.Tier(ref)
	}
	ref, meter, isMeter := strings.Cut(ref, "#")
	tier := r.Tier(ref)
	if tier == nil {
		return nil
	}
	if tier = tier.WithQuota(quota); isMeter {
		return tier.Meter(meter)
	}
	return tier
}

// EnvoyRulesOfOthers asks one member after the other for the rules that it has by xDS for a node id, each for up to wait. It
// yields the names and answers of those that have any. It asks only while the caller iterates, and skips a member that fails.
func (n *Node) EnvoyRulesOfOthers(ctx context.Context, nodeID string, wait time.Duration) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		top, _ := n.Topology()
		for _, m := range top.Members {
			ctx, cancel := context.WithTimeout(ctx, wait)
			rules := n.transport.EnvoyRules(ctx, m.Name, nodeID)
			cancel()
			if len(rules) > 0 && !yield(m.Name, rules) {
				return
			}
		}
	}
}
