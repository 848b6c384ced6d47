package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Calls over several keys are allowed together or not at all. If this node holds all keys, its table decides them in one step.
// Otherwise each holder decides its own keys in one step, and if all allow it each gives a pending lease at once: a run's lease, or
// for a check a reservation that is forgotten soon while its units stay counted. This node responds when all holders have answered.
// Only then does it give the leases back, if one has denied, or tell the holders that they are kept. If it crashes before that,
// units stay counted that nobody used: a key never gets more than its limit.
//
// See stages.go for the order in which holders are asked, group.go for what a holder does, overruled.go for the answers to a denied
// call, and provisional.go for calls that find pending leases in their way.

// CheckAll decides checks of several keys by this node's table, which counts all of them or none. Nothing is decided, and the
// Exactness of all is Undecided, in the cases of Check: pass the checks to AskAll then.
func (n *Node) CheckAll(checks []limiter.KeyCheck, now limiter.Instant) ([]limiter.KeyDecision, bool) {
	if !n.waitsForCopies() {
		decisions, allowed := n.table.CheckAll(checks, now)
		if allowed || !slices.ContainsFunc(decisions, func(d limiter.KeyDecision) bool { return d.IsProvisional() }) {
			return decisions, allowed
		}
	}
	return make([]limiter.KeyDecision, len(checks)), false
}

// AskAll returns the answers to calls that are allowed together or not at all: all are checks or all are acquisitions, each for
// another key, with one deadline. It blocks until a moment after that deadline at most. The answers are in the calls' order, and
// each has the verdict of its own key: the calls are allowed only if all answers say so. If a key denies or does not answer, what
// others gave is given back in the background. Only a lease whose answer is Unknown may stay until it expires:
// a retry gets it. There must be at least one call, and each must have its tier in Of.
//
// If a call has MayBeReport, a denial waits until the units are given back, for up to half of the
// time that is left. Otherwise the caller's next check would find them still counted.
func (n *Node) AskAll(ctx context.Context, calls []*peer.Call) []peer.Answer {
	if isLoneRun(calls) {
		return n.Ask(ctx, calls)
	}
	answers, returned := n.askAllOnce(ctx, calls)
	for _, pause := range provisionalPauses {
		if !isProvisionalDenial(calls, answers) || !n.pauseBeforeRetry(ctx, pause, calls[0].Deadline) ||
			returned != nil && !awaitGiveBack(ctx, returned, pause) {
			break
		}
		var again []peer.Answer
		if again, returned = n.askAllOnce(ctx, calls); slices.ContainsFunc(again, tookNothing) {
			break
		}
		answers = again
	}
	return answers
}

// isProvisionalDenial reports whether all calls were decided, and one was denied provisionally.
func isProvisionalDenial(calls []*peer.Call, answers []peer.Answer) (provisional bool) {
	for i := range answers {
		a := &answers[i]
		if a.Undecided || a.Unknown || a.Err != nil {
			return false
		}
		provisional = provisional || mayAskAgain(calls[i], a)
	}
	return provisional
}

// askAllOnce is AskAll, but returns provisional denials as they are. returned is the result of
// giveBack, or nil if there was nothing to give back.
func (n *Node) askAllOnce(ctx context.Context, calls []*peer.Call) (_ []peer.Answer, returned <-chan struct{}) {
	if answers := n.decideAllHere(ctx, calls); answers != nil {
		return answers, nil
	}
	for {
		t := n.begin(ctx, calls)
		if t.isKept() {
			t.keep()
			return t.finish(), nil
		}
		returned = t.giveBack()
		if t.outcome == denied {
			t.peekOverruled(ctx, returned)
			if slices.ContainsFunc(calls, mayBeReport) { // the caller needs the rest of the time to count it
				awaitGiveBack(ctx, returned, calls[0].Deadline.Sub(n.Clock())/2)
			}
		}
		now := n.Clock()
		left := calls[0].Deadline.Sub(now)
		isOpen := t.outcome == lost || t.outcome == notDecided && now >= t.until // earlier than that a node refuses to decide
		if !isOpen || left <= 0 || ctx.Err() != nil {
			return t.finish(), returned
		}
		awaitGiveBack(ctx, returned, left) // or the next try would be denied for what this one has taken
	}
}

func mayBeReport(c *peer.Call) bool { return c.MayBeReport }

// isLoneRun reports whether calls are a single acquisition. No other key can deny that, so it is
// never given back, and is decided like one that was not made together with others.
func isLoneRun(calls []*peer.Call) bool {
	return len(calls) == 1 && calls[0].Kind == peer.Acquire && !calls[0].Peek
}

// decideAllHere has this node's table decide calls together, and waits for the copies if the calls have to. It returns nil, and
// nothing has changed, if another node holds one of the keys, or this one has no permit. There must be at least one call, each
// with its tier in Of, and all must be checks or all acquisitions. If the wait fails, the answers are Unknown, and the units may
// stay counted. The caller must not hold n.mu.
func (n *Node) decideAllHere(ctx context.Context, calls []*peer.Call) []peer.Answer {
	for _, c := range calls {
		if !n.route(c.Key.Partition).permitted {
			return nil
		}
	}
	now := n.Clock()
	answers, all := n.decideHeld(calls, now)
	needsCopies := all && (calls[0].Kind != peer.Check || n.waitsForCopies())
	switch {
	case answers == nil:
		return nil
	case !needsCopies && n.Clock() < max(answers[0].Decision.Permit, answers[0].Grant.Permit): // that of all
		return answers
	}
	n.awaitCopies(ctx, calls, answers, now)
	return answers
}

// decideHeld has this node's table decide calls together: at least one, each with its tier in Of, all checks or all acquisitions.
// all says that all are allowed; if not, nothing has changed. answers is nil if the table has no permit for one of the keys. It
// may lock n.mu, and does not wait for the copies.
func (n *Node) decideHeld(calls []*peer.Call, now limiter.Instant) (answers []peer.Answer, all bool) {
	if answers, all = decideTogether(n.table, calls, now); answers == nil && n.catchUp(calls[0].Key.Partition) {
		return decideTogether(n.table, calls, n.Clock())
	}
	return answers, all
}

// decideTogether has a table decide calls together. all says that they are allowed. Otherwise nothing has changed, and a Grant
// has no Nonce, even if the run has a lease. The answers are nil if the table has no permit for one of the keys. There must be at
// least one call, each with its tier in Of, and all must be checks or all acquisitions. The answers are in their order. A key's
// own answer may allow it although all is false.
func decideTogether(t *limiter.Table, calls []*peer.Call, now limiter.Instant) (answers []peer.Answer, all bool) {
	answers = make([]peer.Answer, len(calls))
	if areChecks(calls) {
		checks := make([]limiter.KeyCheck, len(calls))
		for i, c := range calls {
			checks[i] = checkOf(c, c.Of)
			checks[i].Meters = metersFor(c, &answers[i])
		}
		decisions, all := t.CheckAll(checks, now)
		if decisions[0].Exactness == limiter.Undecided {
			return nil, false
		}
		for i, d := range decisions {
			setDecision(&answers[i], &checks[i], d)
		}
		return answers, all
	}
	acquisitions := make([]limiter.Acquisition, len(calls))
	for i, c := range calls {
		acquisitions[i] = acquisitionOf(c, c.Of)
	}
	grants, all := t.AcquireAll(acquisitions, now)
	if errors.Is(grants[0].Err, limiter.ErrUndecided) {
		return nil, false
	}
	for i, g := range grants {
		if !all {
			g.Nonce = 0
		}
		answers[i].Grant, answers[i].Err = g.Grant, g.Err
		answers[i].Meters, answers[i].Windows = metersOf(&acquisitions[i])
	}
	return answers, all
}
