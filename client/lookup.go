package client

import (
	"context"
	"slices"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A node may have to ask the application about a key before it can decide. Checks on a stream never
// wait for that, because the other checks in their message would wait too. The node denies such a
// check with LookupPending and counts nothing, and the client repeats it as a unary call, which waits.
//
// A unary call gets that denial when its time is nearly over. It is repeated only if it may wait for
// longer: see waiting.go.

const (
	// maxLookupCalls limits these unary calls for each node. It is half of what a node accepts on one
	// connection, so a flood of random keys leaves room for other calls.
	maxLookupCalls = 256

	// minLookupTime is the least time for which a second call is worth its cost.
	minLookupTime = 2 * time.Millisecond
)

// awaitLookup repeats a check that n has denied with LookupPending, and replaces d with
// the new decision. If there is none, d stays a denial: the fail policy must not admit a key that
// nobody has verified.
//
// Only n is asked, and its silence is no miss. It is expected to wait, and a second node would have
// to wait for the application too. id is that of the earlier tries, one of which another node may
// have counted.
func (c *Client) awaitLookup(ctx context.Context, n *node, req *CheckRequest, id idempotencyKey, limit *timeLimit, d *Decision) {
	limit.startWaiting(lookupWait) // needs no ping: n has just responded, and gets this call anyway
	left := limit.left(time.Now())
	if left < minLookupTime {
		return
	}
	select {
	case n.lookupCalls <- struct{}{}: // there is room among the node's maxLookupCalls
		defer func() { <-n.lookupCalls }()
	case <-time.After(left / 2):
		return
	case <-ctx.Done():
		return
	}
	sent := time.Now()
	ctx, cancel := context.WithDeadline(ctx, limit.deadline(sent))
	defer cancel()
	answer, route, e := checkUnary(ctx, n, req.proto(id))
	if e != nil {
		c.denials.noteCounted(req.counted(), sent) // the node may have counted it
		return
	}
	n.noteAnswer(time.Now())
	c.noteRoute(req.counted(), route)
	c.denials.noteDecision(req, &answer, sent)
	*d = answer
}

// isLookupPending reports whether res denies a CheckAll or an acquisition with LookupPending.
func isLookupPending(res any) bool {
	switch res := res.(type) {
	case *sluicev1.AcquireResponse:
		return hasPendingReason(res)
	case *sluicev1.AcquireAllResponse:
		return slices.ContainsFunc(res.GetResults(), hasPendingReason)
	case *sluicev1.CheckAllResponse:
		return slices.ContainsFunc(res.GetDecisions(), hasPendingReason)
	}
	return false
}

func hasPendingReason[T interface{ GetReason() sluicev1.Reason }](res T) bool {
	return res.GetReason() == sluicev1.Reason_REASON_LOOKUP_PENDING
}

// repeatAfterLookup is awaitLookup for a call of invoke that began with limit and has ended with denial.
func (p *pendingCall) repeatAfterLookup(denial *report, limit timeLimit) {
	if !limit.waitIfAlive(lookupWait) {
		return
	}
	defer limit.stopWaiting()
	ctx, cancel := context.WithDeadline(p.ctx, limit.deadline(time.Now()))
	defer cancel()
	if res, e := p.method(ctx, denial.node); e == nil {
		denial.res = res
	} else if e.sent {
		p.overtook = true
	}
}
