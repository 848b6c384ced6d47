package client

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// How long a node may take to answer before another node is asked too: a third of the time left, within these bounds. A
// node that hangs costs a caller no more than that. Without the second request each call for its keys would have no
// decision until the node is avoided, and then one a second, and would wait for all of its timeout, however long. A node
// that answers other calls meanwhile always has maxTry, because a second node would most likely forward the call to
// it.
const (
	minTry = 40 * time.Millisecond
	maxTry = 500 * time.Millisecond
)

// A try is one attempt of a pendingCall, at one node.
type try struct {
	call    *pendingCall
	node    *node
	begun   time.Time
	due     time.Time     // when another node is asked too, unless this one answers other calls
	wakeAt  time.Time     // when a stream wakes the caller; due at the latest
	limit   timeLimit     // a copy for other goroutines, because that of the call changes when it begins to wait
	delay   time.Duration // of the call when the try began
	overdue bool          // the caller has found that it is; only the caller uses this
	awake   bool          // the caller has a timer of its own, so that a stream need not wake it; the stream's mu guards this
	decided report        // memory for the answer that ends a try by a stream, so that nothing is allocated
}

// A report is what a try sends to the waiting caller. With one of decision, res and err it is the answer, which ends the
// try. Without, it only wakes the caller, who should look at the time and at its context.
type report struct {
	node     *node
	decision Decision // of a check
	route    *uint32  // the key's partition, if the node has forwarded the check
	res      any      // what the method of the call returned
	err      *Error
	broken   bool // err comes from this side, as the connection failed, and not from the node
	streamed bool // decision came by a stream
	noStream bool // the node must be asked again by a unary call
	declined bool // with noStream: nothing has failed, the stream just doesn't take the call
	long     bool // with err: the try began while the call was waiting for a slow cluster
}

// isAnswer reports whether r has an answer or an error, and does not only wake the caller.
func (r *report) isAnswer() bool { return r.err != nil || r.res != nil || r.decision.Decided() }

// isConnectionFailure reports whether the try ended with its connection. gRPC returns a plain
// UNAVAILABLE for a unary call whose connection breaks, so only the connection's state shows that.
func (r *report) isConnectionFailure() bool {
	return r.broken || r.err != nil && !r.node.is(connectivity.Ready)
}

// reportsBuffered is above the number of reports that a single try sends.
const reportsBuffered = 4

// send passes r to the waiting caller, and nothing to a node. It never blocks: if the caller has as many reports as it
// has room for, r is dropped.
func (t *try) send(r report) {
	r.long = t.limit.isWaiting()
	t.sendPointer(&r)
}

// decline tells the caller that n has not handled the try, and must get it as a unary call.
func (t *try) decline(n *node) {
	e := errUnavailable("the stream does not take the call")
	t.send(report{node: n, err: e, broken: true, noStream: true, declined: true})
}

// sendPointer passes r itself to the waiting caller, so r must not change afterwards. It never blocks: if the caller
// has as many reports as it has room for, r is dropped.
func (t *try) sendPointer(r *report) {
	select {
	case t.call.reports <- r:
	default:
	}
}

// sendDecision passes a copy of n's decision to the waiting caller, and allocates nothing. Call it once for each try.
func (t *try) sendDecision(n *node, d *Decision, route *uint32) {
	t.decided.node, t.decided.decision, t.decided.route, t.decided.streamed = n, *d, route, true
	t.sendPointer(&t.decided)
}

// sendResponse is sendDecision for the response to another call.
func (t *try) sendResponse(n *node, res any) {
	t.decided.node, t.decided.res = n, res
	t.sendPointer(&t.decided)
}

// overdueAt returns when another node is asked too, as far as is known now: at t.due, or later if the node has answered
// other calls since the try began, or this process was delayed. That is never after the call's deadline.
func (t *try) overdueAt() time.Time {
	due := t.due
	if t.node.answeredSince(t.begun) {
		due = t.begun.Add(maxTry)
	}
	return earlier(due.Add(t.lost()), t.call.deadline)
}

// lost returns how long this process has been delayed since the try began. The node is not to blame for that time.
func (t *try) lost() time.Duration { return t.call.delay - t.delay }

// setOverdue notes that the node has not answered by now. Call it once for each try at most.
func (t *try) setOverdue(now time.Time) {
	t.overdue = true
	if now.Sub(t.begun)-t.lost() >= minTry {
		t.call.late = append(t.call.late, t)
	}
}

// countMisses counts a miss for each node that was late and has answered nothing since. It runs when
// the call is over, with the node that has decided it, or nil. If that node was late too, the request
// itself was slow, as during a key lookup, and the nodes that were asked after it are not to blame.
func (p *pendingCall) countMisses(decider *node) {
	for _, t := range p.late {
		if t.node == decider {
			return
		}
		if !t.node.answeredSince(t.begun) {
			t.node.countMiss(time.Now())
		}
	}
}

// startTry asks the node that topology.pick returns: the best node that has not failed and is not being waited for.
// While p waits for a node, pick considers only members. startTry does not wait for the answer, which arrives as a
// report in p.reports. It does not wait until p.notBefore either: the caller must. If pick returns no node, startTry
// asks nobody and returns false. Otherwise it adds the try to p.waitingFor, clears p.needsTry, and notifies the observers of a
// retry.
func (p *pendingCall) startTry(now time.Time) bool {
	top := p.client.topology.Load()
	n := top.pick(p, now)
	if n == nil {
		return false
	}
	t := &p.first
	if t.call != nil {
		t = &try{awake: true}
		p.observeRetry()
	}
	t.call, t.node, t.begun, t.due, t.delay = p, n, now, p.dueOf(top, n, now), p.delay
	t.limit, t.wakeAt = p.limit, earlier(t.due, p.limit.pingIfSlow(now, p.deadline))
	p.waitingFor, p.needsTry = append(p.waitingFor, t), false
	if p.mayShare(n) {
		n.enqueue(t, top.streamsPerNode())
		return true
	}
	if p.unaryCtx == nil {
		p.unaryCtx, p.cancel = context.WithCancelCause(p.ctx)
	}
	go p.askUnary(t)
	return true
}

// mayShare reports whether a try at n can go on a stream. Calls other than checks need a connection for that,
// because only a unary call's error says that it was never sent and so has taken no lease.
func (p *pendingCall) mayShare(n *node) bool {
	return !p.unary && !n.noStream.Load() && (p.shared == nil || n.is(connectivity.Ready))
}

// dueOf returns when another node is asked too if n, which is asked now, has not answered. That is after a third of the time
// left, within minTry and maxTry; after maxTry if the other connected members of top are all
// avoided; and at the deadline if there is no other. It is never after the deadline.
func (p *pendingCall) dueOf(top *topology, n *node, now time.Time) time.Time {
	left := p.deadline.Sub(now)
	switch {
	case top.hasAlternative(p, n):
		return now.Add(min(left, max(left/3, minTry), maxTry))
	case top.hasUsable(p, n): // it is avoided, and may answer again by then
		return now.Add(min(left, maxTry))
	}
	return p.deadline
}

// askUnary makes the try t by a unary call of its own. It blocks until the call has ended, and then sends the
// answer or the error to the waiting caller, as a report. Run it in a goroutine of its own. p.unaryCtx must be set, and ends the
// call. askUnary calls noteAnswer of the node itself.
func (p *pendingCall) askUnary(t *try) {
	n := t.node
	r := report{node: n}
	ctx := advisoryDeadline{p.unaryCtx, t.limit.deadline(time.Now())}
	if p.method != nil {
		r.res, r.err = p.method(ctx, n)
	} else {
		r.decision, r.route, r.err = checkUnary(ctx, n, p.check.proto(p.check.idempotencyKey))
	}
	if r.err == nil || r.err.showsWorkingNode() {
		n.noteAnswer(time.Now())
	}
	if r.err != nil {
		r.err = t.explain(r.err)
		r.res = nil // the method may return a typed nil beside its error
		r.broken = r.err.GRPC == codes.Unavailable && !r.err.sent
	}
	t.send(r)
}

// excludes reports whether n must not be asked now, because it has failed or is still being waited for.
func (p *pendingCall) excludes(n *node) bool {
	return slices.ContainsFunc(p.waitingFor, func(t *try) bool { return t.node == n }) || slices.Contains(p.failed, n)
}

// send calls a method of one node, once, and blocks until it has answered or ctx has ended. The error's field sent
// says whether the request may have reached the node. With an error the response must not be used. Of the metadata of ctx,
// the node gets only what contextForNode allows. send has no timeout of its own, and the caller
// calls n.noteAnswer.
func send[Req, Res any](ctx context.Context, n *node, method rpc[Req, Res], req Req) (Res, *Error) {
	callCtx, id := contextForNode(ctx)
	var (
		header metadata.MD
		server peer.Peer // has an address as soon as there was a connection for the call
	)
	res, err := method(n.rpc, callCtx, req, grpc.Header(&header), grpc.Peer(&server))
	if err == nil {
		return res, nil
	}
	st := status.Convert(err)
	e := readError(st)
	e.Message, e.diagnosis = n.explain(st)
	e.sent, e.wrongPort = server.Addr != nil, isWrongPort(st)
	if len(st.Details()) == 0 { // only nodes send details, and their status is right
		e = faultOfRequest(ctx, e)
	}
	e.RequestID = requestIDOf(header, id)
	return res, e
}

// checkUnary asks n for one decision by a unary call, once, and tries no other node. It blocks until n has answered or
// ctx ends: it has no timeout of its own. route is as in a report.
func checkUnary(ctx context.Context, n *node, req *sluicev1.CheckRequest) (d Decision, route *uint32, _ *Error) {
	res, e := send(ctx, n, sluicev1.RateLimiterServiceClient.Check, req)
	if e != nil {
		return Decision{}, nil, e
	}
	if d = readDecision(res.GetDecision()); !d.Decided() {
		return Decision{}, nil, errIncomplete("Check")
	}
	return d, res.GetDecision().Partition, nil
}
