package cluster

import (
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// metersFor gives a the meters of c, and returns them for a table to fill in; nil if c has none.
func metersFor(c *peer.Call, a *peer.Answer) *limiter.Meters {
	if len(c.Meters) == 0 {
		return nil
	}
	a.Meters = slices.Clone(c.Meters)
	return &a.Meters
}

// checkOf returns what c, a plain or pending check, asks a table for, without its meters. tier is
// the one that it names.
func checkOf(c *peer.Call, tier *limiter.Tier) limiter.KeyCheck {
	check := limiter.KeyCheck{Key: c.Key, Tier: tier, Cost: limiter.Cost(c.Cost), Peek: c.Peek, Explain: c.Explain, ID: c.CheckID, Sponsor: c.Sponsor}
	if c.Operation() == peer.OpPendingCheck {
		check.Pending = &limiter.PendingCheck{Run: c.Run, Nonce: c.Nonce, Last: c.Last}
	}
	return check
}

// withMeters returns another node's answer to c with the names and costs of its meters, which do not travel. It writes to the
// elements of a.Meters. A decision that lacks the meters is malformed and becomes Unknown; a release has no decision.
func withMeters(a peer.Answer, c *peer.Call) peer.Answer {
	switch {
	case len(a.Meters) == len(c.Meters):
		for i := range a.Meters {
			m, asked := &a.Meters[i], &c.Meters[i]
			m.Name, m.MinCost, m.HasMinCost = asked.Name, asked.MinCost, asked.HasMinCost
			if !m.Fitted {
				m.Cost = asked.Cost
			}
		}
	case !a.Undecided && a.Err == nil && c.Kind != peer.Release:
		return peer.Answer{Unknown: true}
	}
	return a
}
