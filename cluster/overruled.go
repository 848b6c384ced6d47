package cluster

import (
	"context"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// When one holder denies a call over several keys, the others have already answered as if it passed.
// This file turns their answers into those of a single table, which takes nothing for a denied call.

// undo removes from the answer to call i what the call has taken and is giving back.
func (t *pendingTry) undo(i int) {
	c, a := t.asked[i], &t.answers[i]
	g := &a.Grant
	tookLease := t.tookLease(i)
	g.Nonce = 0
	if !tookLease {
		return
	}
	g.ExpiresIn = 0
	if !c.NoSlot {
		g.InUse--
	}
	if t.isUncounted(i) {
		return
	}
	uncount(&g.Decision, a.Windows, c.Cost, c.Of)
	for j := range a.Meters {
		m := &a.Meters[j]
		if tier := c.Of.Meter(m.Name); tier != nil {
			uncount(&m.Decision, m.Windows, uint32(m.Cost), tier)
		}
	}
}

// tookLease reports whether call i got a new lease, rather than none or that of an earlier try.
func (t *pendingTry) tookLease(i int) bool {
	c, g := t.asked[i], &t.answers[i].Grant
	return t.hasTaken(i) && (c.Operation() == peer.OpPendingCheck || g.ExpiresIn == c.TTL)
}

// uncount changes a decision and its windows to what they were before cost units were counted.
func uncount(d *limiter.Decision, windows []limiter.WindowState, cost uint32, tier *limiter.Tier) {
	if d.Remaining = min(d.Remaining+cost, d.Limit); d.Remaining >= tier.Limit() || d.Remaining == d.Limit {
		d.SetReset(0)
	}
	for i := range windows {
		w := &windows[i]
		units := min(cost, w.Used)
		if w.Used, w.Remaining = w.Used-units, w.Remaining+units; w.Used == 0 {
			w.Reset = 0
		}
	}
}

// overruledByRoom returns the calls of a denied try whose answers tell of a full table although a
// single table would not have looked for room. That table decides all limits first. Only if these
// allow the call does it make records, key by key, until one is denied for lack of room.
func (t *pendingTry) overruledByRoom() (calls []int) {
	isLimited := func(a peer.Answer) bool { return !a.Grant.Granted && !isTableFull(a) }
	first := 0
	if !slices.ContainsFunc(t.answers, isLimited) {
		for t.outcomeOf(first) != denied {
			first++
		}
		first++
	}
	for i, c := range t.calls {
		needsNoRoom := t.wouldDeny && c.Kind == peer.Check && c.Of.Shadow()
		if (i >= first || needsNoRoom) && t.foundNoRoom(i) {
			calls = append(calls, i)
		}
	}
	return calls
}

// mayLackRoomFirst reports whether the try was denied only because later calls than i found no room. A
// single table would have looked for room for i before them, which a peek doesn't do.
func (t *pendingTry) mayLackRoomFirst(i int) bool {
	for j, a := range t.answers {
		if t.asked[j] != nil && !a.Grant.Granted && (j < i || !isTableFull(a)) {
			return false
		}
	}
	return true
}

func isTableFull(a peer.Answer) bool { return a.Grant.Decision.Reason == limiter.ReasonTableFull }

// foundNoRoom reports whether the table had no room for the key or a meter of call i.
func (t *pendingTry) foundNoRoom(i int) bool {
	a := &t.answers[i]
	countedNothing := func(d *limiter.Decision, cost uint32) bool {
		return t.node.WhenFull == limiter.Open && a.Grant.Granted && d.Exactness == limiter.Degraded && cost > 0 && d.Remaining == d.Limit
	}
	return isTableFull(*a) || countedNothing(&a.Grant.Decision, t.asked[i].Cost) ||
		slices.ContainsFunc(a.Meters, func(m limiter.Meter) bool { return countedNothing(&m.Decision, uint32(m.Cost)) })
}

// peekOverruled replaces the answers of overruledByRoom by those of peeks, which need no room.
// Otherwise a new key in a full table would turn its organization's denial, which has a wait, into
// TABLE_FULL. returned is the result of giveBack. If the peeks get no answer, the first ones stay.
func (t *pendingTry) peekOverruled(ctx context.Context, returned <-chan struct{}) {
	places := t.overruledByRoom()
	if len(places) == 0 {
		return
	}
	// The peeks must not see units that are still being given back.
	if slices.ContainsFunc(places, t.hasTaken) && !awaitGiveBack(ctx, returned, t.until.Sub(t.node.Clock())) {
		return
	}
	peeks := make([]*peer.Call, len(places))
	for j, i := range places {
		peek := *t.calls[i]
		peek.Peek = true
		peeks[j] = &peek
	}
	again := t.node.begin(ctx, peeks)
	again.giveBack() // a peek at a run takes a lease if its partition moves at that moment
	for j, i := range places {
		if again.outcomeOf(j) <= denied {
			t.asked[i], t.answers[i] = again.asked[j], again.answers[j]
		}
	}
}
