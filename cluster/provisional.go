package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A denial is provisional if only pending leases are in the way: see limiter/pending.go. Within
// moments their holder learns whether they are kept or given back. So the node that received the
// request waits for that and asks again, and the caller gets the real wait, or passes after all.

// provisionalPauses are the pauses before each further try. After the last one the denial stays
// provisional.
var provisionalPauses = [...]time.Duration{2 * peer.KeepDelay, 4 * peer.KeepDelay}

// isProvisional reports whether a is a provisional denial.
func isProvisional(a peer.Answer) bool {
	return a.Decision.IsProvisional() || a.Grant.Decision.IsProvisional()
}

// mayAskAgain reports whether a is a provisional denial of c that a further try could improve on.
func mayAskAgain(c *peer.Call, a *peer.Answer) bool {
	return isProvisional(*a) && c.Operation() != peer.OpClaimReport && (c.Of == nil || !c.Of.Shadow())
}

// pauseBeforeRetry waits before a call is asked again. It returns false, at once if it can, if the
// caller has too little time for that.
func (n *Node) pauseBeforeRetry(ctx context.Context, pause time.Duration, deadline limiter.Instant) bool {
	if deadline.Sub(n.Clock()) < 3*pause {
		return false
	}
	select {
	case <-time.After(pause):
		return true
	case <-ctx.Done():
		return false
	}
}

// tookNothing reports whether a call was certainly not decided, so that an earlier denial still stands.
func tookNothing(a peer.Answer) bool { return a.Undecided || errors.Is(a.Err, ErrOverloaded) }

// settleProvisional asks again for the calls that were denied provisionally, and replaces their answers.
func (n *Node) settleProvisional(ctx context.Context, calls []*peer.Call, answers []peer.Answer) {
	for _, pause := range provisionalPauses {
		var places []int
		var again []*peer.Call
		for i, c := range calls {
			if mayAskAgain(c, &answers[i]) {
				places, again = append(places, i), append(again, c)
			}
		}
		if len(again) == 0 || !n.pauseBeforeRetry(ctx, pause, again[0].Deadline) {
			return
		}
		for j, a := range n.askOnce(ctx, again) {
			if !tookNothing(a) {
				answers[places[j]] = a
			}
		}
	}
}

// unlessProvisional returns d, or no decision if d is provisional, so that the caller uses Ask.
func unlessProvisional(d limiter.Decision) limiter.Decision {
	if d.IsProvisional() {
		return limiter.Decision{}
	}
	return d
}
