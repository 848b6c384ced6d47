package client

import (
	"context"
	"sync/atomic"
	"time"
)

// A call that fails closed, and whose timeout the user hasn't set, may wait for a slow cluster:
//
//	normal   Its tries state what is left of DefaultTimeout.
//	slow     It has only pingLead left, or a node couldn't decide. The client pings some nodes.
//	waiting  It was about to retry or give up, and a node has said since it began that waiting is
//	         worthwhile. Its timeout is now maxExtendedTimeout, and a new try states that.
//
// No try states more time than the call is sure to wait, so a node doesn't count a request whose
// caller has given up. For the same reason, a call that is waiting never goes back.

// pingLead is how long before its deadline a call needs the nodes to be pinged.
const pingLead = 30 * time.Millisecond

// waitingPlaces limits the calls that are waiting.
const waitingPlaces = 4000

// A waitKind says how many of the waitingPlaces a call takes, and how many may then be taken in all.
type waitKind struct{ places, limit int32 }

// Unary calls must leave some of a connection's 512 streams for renewals. Calls other than checks count
// as unary, because they become that if a node declines them. Floods of one key, or of unknown keys,
// must leave places for other calls.
var (
	streamWait = waitKind{1, waitingPlaces}
	unaryWait  = waitKind{10, waitingPlaces}
	queueWait  = waitKind{1, waitingPlaces / 2}
	lookupWait = waitKind{10, waitingPlaces / 2}
)

// A waitingRoom has what the calls of one client need in order to wait.
type waitingRoom struct {
	liveness
	taken atomic.Int32 // places
}

// decisionLimit returns the time limit of a check or acquisition that begins at now.
func (c *Client) decisionLimit(ctx context.Context, s settings, now time.Time) timeLimit {
	l := c.newTimeLimit(ctx, now, c.timeoutFor(s))
	if s.timeout == 0 {
		l.room = c.room
	}
	return l
}

// mayWait reports whether waiting is allowed, and would give the call more time.
func (l *timeLimit) mayWait() bool { return l.room != nil && l.timeout < l.longest }

func (l *timeLimit) isWaiting() bool { return l.places > 0 }

// ping finds out in the background whether the call should wait, unless that is known.
func (l *timeLimit) ping(now time.Time) {
	if l.mayWait() && !l.room.confirmed.isSince(l.begun) {
		l.room.ping(now)
	}
}

// pingIfSlow pings if the deadline is near. It returns when the caller must look at the time again,
// which is the deadline at the latest.
func (l *timeLimit) pingIfSlow(now, deadline time.Time) time.Time {
	if !l.mayWait() {
		return deadline
	}
	if slowAt := deadline.Add(-pingLead); now.Before(slowAt) {
		return slowAt
	}
	l.ping(now)
	return deadline
}

// waitIfAlive is startWaiting, provided that a ping has succeeded since the call began.
func (l *timeLimit) waitIfAlive(kind waitKind) bool {
	return l.mayWait() && l.room.confirmed.isSince(l.begun) && l.startWaiting(kind)
}

// startWaiting raises the timeout to the longest that the call may take, and reports whether it could.
// If so, call stopWaiting on l, and not on its copies, when the call is over.
func (l *timeLimit) startWaiting(kind waitKind) bool {
	if !l.mayWait() || time.Since(l.begun) >= l.longest {
		return false
	}
	if l.room.taken.Add(kind.places) > kind.limit {
		l.room.taken.Add(-kind.places)
		return false
	}
	l.timeout, l.places = l.longest, kind.places
	return true
}

// stopWaiting frees the call's places, if it has any.
func (l *timeLimit) stopWaiting() {
	if l.isWaiting() {
		l.room.taken.Add(-l.places)
		l.places = 0
	}
}

// startWaiting extends the call if it may wait, and sends a try that states the new timeout. That try
// is outside the retry budget, because one slow node of three can delay two thirds of all calls.
//
// Earlier tries are about to expire, so they no longer keep their nodes from being called. Their
// decisions still count.
func (p *pendingCall) startWaiting(now time.Time) bool {
	kind, ctx := streamWait, p.ctx
	if p.unaryCtx != nil {
		kind, ctx = unaryWait, p.unaryCtx
	} else if p.shared != nil {
		kind = unaryWait
	}
	if p.rejection != nil || ctx.Err() != nil || !p.limit.waitIfAlive(kind) {
		return false
	}
	p.countMisses(nil) // now, so that other calls avoid a frozen node
	if p.retryOf == nil {
		p.retryOf = &report{node: p.first.node}
	}
	p.sent, p.extended = p.maybeSent(), true
	p.waitingFor, p.late, p.failed = nil, nil, nil
	p.notBefore, p.overBudget = time.Time{}, false
	p.catchUp(now)
	p.startTry(now)
	return true
}

// isSuperseded reports whether r is the error of a try from before the call began to wait.
func (p *pendingCall) isSuperseded(r *report) bool { return p.extended && r.err != nil && !r.long }
