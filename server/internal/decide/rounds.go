package decide

import (
	"slices"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A table grants one lease for each count in a step. If a call asks for several leases of one
// organization, this node first peeks at their sum, so that a denied call takes nothing and gets the
// right wait. It then acquires the leases in rounds, and cancels them if a later round fails.

// cancelTime is how long a node tries to cancel the leases of earlier rounds.
const cancelTime = 5 * time.Second

// askAll is Cluster.AskAll for calls that may have several acquisitions for one key.
func (c *Call) askAll(calls []*peer.Call) []peer.Answer {
	rounds := roundsOf(calls)
	if len(rounds) <= 1 {
		return c.service.Cluster.AskAll(c.ctx, calls)
	}
	answers := c.peekAtSums(calls, rounds[0])
	if calls[0].Peek || slices.ContainsFunc(answers, isNotGranted) {
		return answers
	}
	peeked := slices.Clone(answers)
	var taken []*peer.Call
	for _, round := range rounds {
		asked := make([]*peer.Call, len(round))
		for j, i := range round {
			asked[j] = peer.PendingCall(calls[i])
			asked[j].Last = true
		}
		got := c.service.Cluster.AskAll(c.ctx, asked)
		for j, i := range round {
			if answers[i] = got[j]; mayCancel(asked[j], &got[j]) {
				taken = append(taken, asked[j])
			}
		}
		if slices.ContainsFunc(got, isNotGranted) {
			c.cancel(taken)
			for _, i := range round {
				peeked[i] = answers[i]
			}
			return peeked
		}
	}
	return answers
}

// mayCancel reports whether a call may have taken a lease, and canceling that can't harm another
// try. cluster/pending.go has the reasons.
func mayCancel(call *peer.Call, a *peer.Answer) bool {
	if a.Unknown {
		return !call.SharesNonce
	}
	return a.Grant.Nonce != 0 && limiter.SameAttempt(a.Grant.Nonce, call.Nonce)
}

func isNotGranted(a peer.Answer) bool { return !a.Grant.Granted }

// roundsOf returns the indexes of the calls in rounds in which each key occurs once, or nil if no key
// occurs twice.
func roundsOf(calls []*peer.Call) (rounds [][]int) {
	var roundOf [limiter.MaxTogether * maxCounts]int
	last := 0
	for i, call := range calls {
		for _, earlier := range calls[:i] {
			if earlier.Key == call.Key {
				roundOf[i]++
			}
		}
		last = max(last, roundOf[i])
	}
	if last == 0 {
		return nil
	}
	rounds = make([][]int, last+1)
	for i := range calls {
		rounds[roundOf[i]] = append(rounds[roundOf[i]], i)
	}
	return rounds
}

// peekAtSums returns for each call whether its key has room for all the calls of that key. first has
// the index of one call for each key.
func (c *Call) peekAtSums(calls []*peer.Call, first []int) []peer.Answer {
	peeks, slots := make([]*peer.Call, len(first)), make([]uint32, len(first))
	for j, i := range first {
		peeks[j], slots[j] = sumOf(calls, calls[i])
	}
	answers := make([]peer.Answer, len(calls))
	for j, a := range c.service.Cluster.AskAll(c.ctx, peeks) {
		g := &a.Grant
		isRetry := g.ExpiresIn > 0 // then some of the slots in use are the call's own
		if g.Granted && !isRetry && g.InUse+slots[j] > g.Limit && slots[j] > 0 && !peeks[j].Of.Shadow() {
			g.Granted, g.Reason = false, limiter.ReasonConcurrencyLimited
			g.Decision.Allowed, g.Decision.Reason = false, g.Reason
		}
		for i, call := range calls {
			if call.Key == peeks[j].Key {
				answers[i], answers[i].Meters = a, slices.Clone(a.Meters)
			}
		}
	}
	return answers
}

// sumOf returns a peek at the costs and meters of all calls for the key of first, and how many slots they need.
func sumOf(calls []*peer.Call, first *peer.Call) (_ *peer.Call, slots uint32) {
	sum := *first
	sum.Peek, sum.Cost, sum.Meters = true, 0, nil
	add := func(a, b limiter.Cost) limiter.Cost { return min(addCosts(a, b), limiter.MaxCost) }
	for _, call := range calls {
		if call.Key != first.Key {
			continue
		}
		sum.Cost, sum.HasCost = uint32(add(limiter.Cost(sum.Cost), limiter.Cost(call.Cost))), sum.HasCost || call.HasCost
		if meters := mergeMeters(sum.Meters, call.Meters, add); len(meters) <= contract.MaxMeters {
			sum.Meters = meters // the rounds check the others
		}
		if !call.NoSlot {
			slots++
		}
	}
	return &sum, slots
}

// cancel gives back, in the background, what pending calls have taken.
func (c *Call) cancel(pending []*peer.Call) {
	now, _ := c.service.Clock()
	calls := make([]*peer.Call, len(pending))
	for i, p := range pending {
		calls[i] = peer.CancelCall(p)
		calls[i].Deadline = now.Add(cancelTime)
	}
	go c.service.Cluster.Ask(c.service.ended, calls)
}
