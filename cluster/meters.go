package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// updateLackMeters notes which members would ignore meters.
func (n *Node) updateLackMeters() {
	if names := n.transport.WithoutMeters(); len(names) > 0 {
		n.lackMeters.Store(new(strings.Join(names, ", ")))
	} else {
		n.lackMeters.Store(nil)
	}
}

// refuseMeters returns an error for a call with meters while a member of an older version would ignore them, whichever node holds
// its key: so a caller learns of it by its first call. It returns nil for a release, as that frees a slot.
func (n *Node) refuseMeters(c *peer.Call) error {
	if len(c.Meters) == 0 || c.Kind == peer.Release {
		return nil
	}
	if names := n.lackMeters.Load(); names != nil {
		return fmt.Errorf("meters need all nodes of the cluster to have this version, and nothing was decided: upgrade %s", *names)
	}
	return nil
}

// metersFor gives a the meters of c, and returns them for a table to fill in; nil if c has none.
func metersFor(c *peer.Call, a *peer.Answer) *limiter.Meters {
	if len(c.Meters) == 0 {
		return nil
	}
	a.Meters = slices.Clone(c.Meters)
	return &a.Meters
}

// checkOf returns what the call c, a Check, asks a table for, without its meters. tier is the one that it names.
func checkOf(c *peer.Call, tier *limiter.Tier) limiter.KeyCheck {
	return limiter.KeyCheck{Key: c.Key, Tier: tier, Cost: limiter.Cost(c.Cost), Peek: c.Peek, Explain: c.Explain}
}

// withMeters returns another node's answer to c with the names and costs of its meters, which do not travel. An older node that
// has just joined may have ignored the meters: then nobody knows whether the call may pass. The result is Unknown in that case,
// unless c is a release. It writes to the elements of a.Meters.
func withMeters(a peer.Answer, c *peer.Call) peer.Answer {
	switch {
	case len(a.Meters) == len(c.Meters):
		for i := range a.Meters {
			a.Meters[i].Name, a.Meters[i].Cost = c.Meters[i].Name, c.Meters[i].Cost
		}
	case !a.Undecided && a.Err == nil && c.Kind != peer.Release:
		return peer.Answer{Unknown: true}
	}
	return a
}

// withoutCosts returns meters of the same names, each with a cost of 0.
func withoutCosts(meters limiter.Meters) (free limiter.Meters) {
	for i := range meters {
		free = append(free, limiter.Meter{Name: meters[i].Name})
	}
	return free
}
