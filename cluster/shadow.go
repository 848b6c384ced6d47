package cluster

import (
	"context"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// If a shadow tier would have denied a call over several keys, no shadow tier in the call may count it.
// A table sees to that among the keys that it holds. This file does it across holders: those that are
// asked later are told not to count, and those that have counted already give the units back.

// wouldDeny reports whether a pending check or run passes only because its tier is a shadow.
func wouldDeny(g *limiter.Grant) bool {
	return g.Granted && (g.Reason != limiter.ReasonNone || g.Decision.Reason != limiter.ReasonNone && g.Decision.Reason != limiter.ReasonTableFull)
}

// askUncounted changes a pending call so that it counts nothing. A run still gets its lease.
func askUncounted(c *peer.Call) {
	if c.Operation() == peer.OpPendingCheck {
		c.Peek = true
	} else {
		c.Uncounted = true
	}
}

// isUncounted reports whether the holder of call i knew that a shadow tier would have denied the
// call, and so has counted nothing for it.
func (t *pendingTry) isUncounted(i int) bool {
	c := t.asked[i]
	if !c.Of.Shadow() {
		return false
	}
	for j, other := range t.asked {
		if wouldDeny(&t.answers[j].Grant) && other.Group == c.Group && t.node.haveOneHolder(other, c) {
			return true
		}
	}
	return c.Uncounted
}

// uncountShadows gives back what shadow tiers have counted of a call that another one would have
// denied, and asks for these keys again, as it does for those that found no room to count. It waits, so
// that the customer's next request finds the units returned. It may change the outcome of the try.
func (t *pendingTry) uncountShadows(ctx context.Context) {
	var counted []int
	for i, c := range t.asked {
		if c.Of.Shadow() && (t.tookLease(i) || t.foundNoRoom(i)) && !t.isUncounted(i) {
			counted = append(counted, i)
		}
	}
	if len(counted) == 0 {
		return
	}
	returned := t.cancel(func(i int) bool { return slices.Contains(counted, i) && t.tookLease(i) })
	if !awaitGiveBack(ctx, returned, t.until.Sub(t.node.Clock())) {
		for _, i := range counted {
			t.answers[i] = peer.Answer{Undecided: true}
		}
		t.outcome = notDecided
		return
	}
	t.ask(ctx, counted, false)
}
