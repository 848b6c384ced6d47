package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The pause after a node could not decide. It doubles each time, and each is shortened by up to a half at random.
const (
	minPause = 2 * time.Millisecond
	maxPause = 100 * time.Millisecond
)

// An rpc is a unary method of the limiter's API.
type rpc[Req, Res any] func(sluicev1.RateLimiterServiceClient, context.Context, Req, ...grpc.CallOption) (Res, error)

// A route says which node is asked first, and how long a call may take.
type route struct {
	partition int       // of the key, whose holder is best; or anywhere
	limit     timeLimit // of all tries together
	once      bool      // each node is asked once at most, as the caller tries again by itself
	budgeted  bool      // retries take from the client's retryBudget

	// abort, unless it is nil, is closed when the call must fail because the client is being closed.
	abort <-chan struct{}

	// If tellOvertook is not nil, it is set to whether a node may also have executed another attempt.
	tellOvertook *bool
}

// routeTo returns the route of a call that begins now.
func (c *Client) routeTo(ctx context.Context, partition int, timeout time.Duration) route {
	return route{partition: partition, limit: c.newTimeLimit(ctx, time.Now(), timeout)}
}

// invoke calls a method of the limiter, and tries other nodes if one fails or is silent. It blocks until there is an
// answer, the time limit of r has passed or ctx has ended; with r.once it also returns when every node has failed. The
// response is the zero value if the error is not nil. Do not change req afterwards: a try may still read it. invoke neither logs
// outages nor applies the fail policy: the caller passes the error to Client.noteOutcome and applyPolicy. method is a method
// expression, such as sluicev1.RateLimiterServiceClient.Check.
//
// Calls of CheckAll, Acquire, AcquireAll and Release share a stream where possible, and method is used otherwise.
func invoke[Req, Res any](ctx context.Context, c *Client, r route, method rpc[Req, Res], req Req) (Res, *Error) {
	p := c.newCall()
	p.ctx, p.route = ctx, r
	p.method = func(ctx context.Context, n *node) (any, *Error) {
		res, e := send(ctx, n, method, req)
		return res, e
	}
	if !needsOwnCall(ctx) {
		p.shared = encodeCall(req, RequestID(ctx))
	}
	p.unary = p.shared == nil
	answer, e := p.do(time.Now())
	if e != nil {
		var none Res
		return none, e
	}
	defer p.recycle()
	if isLookupPending(answer.res) {
		p.repeatAfterLookup(answer, r.limit)
	}
	if r.tellOvertook != nil {
		*r.tellOvertook = p.overtook
	}
	res, _ := answer.res.(Res)
	return res, nil
}

// A pendingCall is one call of the limiter, of any method, which may take several tries at several nodes. Only the
// goroutine of its caller uses it, and decides when to ask whom; tries that run in other goroutines send reports.
//
//	try ── answer ─────────────────────────────────▶ returned
//	  ├── connection failed ─ another node, at once ─▶ try   (no node is left: after a pause)
//	  ├── UNAVAILABLE ─ a short pause ───────────────▶ try   at another node if there is one
//	  ├── overloaded ────────────────────────────────▶ returned, unless a try in flight gets an answer
//	  └── no answer when due ─ another node ─────────▶ try   and the first answer counts
//
// Before it retries or gives up, a call may begin to wait for longer: see waiting.go.
type pendingCall struct {
	route
	client *Client
	ctx    context.Context

	// What limit said when the caller last looked: see catchUp.
	delay    time.Duration
	deadline time.Time

	ended atomic.Bool // the caller has stopped waiting, so streams drop its tries

	// The request: check, or what method sends.
	check  streamCheck // its Cost points to cost, as the caller may change its own once the call is over
	cost   uint32
	unary  bool                                       // the request must not share a stream
	shared *sharedRequest                             // what method sends, for a stream; may be nil
	method func(context.Context, *node) (any, *Error) // makes a unary call; nil: the request is check

	// reports has room for all that the first try sends. Later tries may find it full, and their reports are dropped:
	// the caller has a timer of its own.
	reports chan *report
	first   try
	idle    bool // no try is left that could use this memory

	waitingFor []*try        // without an answer so far
	late       []*try        // overdue after minTry or more, the oldest first
	needsTry   bool          // a try has failed or is overdue, and no further one has begun
	overBudget bool          // the retry budget has held back the next try
	failed     []*node       // could not decide; not asked again before a pause
	wrongPorts []*node       // have answered that they do not serve the limiter
	notBefore  time.Time     // when the next try may start
	pause      time.Duration // the last one
	paused     bool          // there was a pause since the last try that failed

	unaryCtx   context.Context // of the tries that are unary calls; nil: there were none
	cancel     context.CancelCauseFunc
	retryOf    *report // why needsTry was last set: the node, and its error unless it is only late
	lastErr    *Error  // of the last try that failed
	lastFailed *node   // the node of that try
	sent       bool    // a server may have carried out a try that has ended
	overtook   bool    // a server may have carried out another try than the one that ended the call
	extended   bool    // startWaiting has succeeded
	rejection  *Error  // from an overloaded node; no further try begins once it is set
}

// newCall returns a pendingCall that has only its client and reports.
func (c *Client) newCall() *pendingCall {
	if p, ok := c.idleCalls.Get().(*pendingCall); ok {
		return p
	}
	return &pendingCall{client: c, reports: make(chan *report, reportsBuffered)}
}

// recycle leaves p to another call, unless a try may still use it. Copy the answer out of p first.
func (p *pendingCall) recycle() {
	if p.idle {
		*p = pendingCall{client: p.client, reports: p.reports, waitingFor: p.waitingFor[:0]}
		p.client.idleCalls.Put(p)
	}
}

// anywhere stands for the partition of a request without a key, or of any key while the partitions are not known.
const anywhere = -1

// do makes the call. It blocks until there is an answer, the deadline passes, the context ends, the client is closed
// or, with p.once, every node has failed. now is the present time. The caller must have set the client, ctx, limit,
// partition, request and reports of p.
//
// If the error is nil the report has the answer. Otherwise ignore the report: the error is that of the last try, or
// says that there was no answer in time. Call do once for each p. The report is part of p.
func (p *pendingCall) do(now time.Time) (*report, *Error) {
	p.catchUp(now)
	if p.ctx.Err() != nil || !now.Before(p.deadline) {
		e := p.timeoutError()
		if e.GRPC == codes.DeadlineExceeded {
			e.Message = "the time for the call had passed before a node could be asked: see WithCallTimeout"
			if own, ok := p.ctx.Deadline(); ok && !now.Before(own) {
				e.Message = "the deadline of the call's context had passed before a node could be asked"
			}
		}
		return nil, e
	}
	p.client.delays.begin(now)
	defer p.client.delays.end()
	if !p.startTry(now) {
		return nil, errClosed()
	}
	if p.unaryCtx != nil {
		return p.finish(p.awaitOnlyTry())
	}
	r := p.awaitStream()
	if r == nil || r.err != nil || !r.isAnswer() {
		return p.finish(r)
	}
	p.idle = true
	return r, nil
}

// awaitStream waits for the first report of a try on a stream. It returns nil if the call must end first.
//
// A stream always sends a report, also when the try is due or soon after p.ctx has ended. So no call
// needs a timer here. Checks don't even wait for p.ctx, which would cost them about as much as their answers.
func (p *pendingCall) awaitStream() *report {
	if p.shared == nil {
		return <-p.reports
	}
	select {
	case r := <-p.reports:
		return r
	case <-p.ctx.Done():
	case <-p.abort:
	}
	return nil
}

func (p *pendingCall) isAborted() bool {
	select {
	case <-p.abort:
		return true
	default:
		return p.client.over.Load()
	}
}

// catchUp moves the deadline by the time that this process has lost so far.
func (p *pendingCall) catchUp(now time.Time) {
	p.delay = p.limit.delay(now)
	p.deadline = p.limit.deadlineAfter(p.delay)
}

// errTimedOut is the cause with which a call cancels its only try at the deadline.
var errTimedOut = errors.New("the time for the call is over")

// awaitOnlyTry returns nil at once if another node may be asked before the deadline. Otherwise it
// waits for the first try, a unary call, and returns its report, or nil if p.ctx ends first. At the
// deadline it cancels the try and still waits, because gRPC then says what it was waiting for and
// whether the request was sent. It returns nil instead if the call begins to wait for a slow cluster.
func (p *pendingCall) awaitOnlyTry() *report {
	if p.first.due.Before(p.deadline) {
		return nil
	}
	timer := time.NewTimer(time.Until(p.first.wakeAt))
	defer timer.Stop()
	for {
		select {
		case r := <-p.reports:
			return r
		case <-p.ctx.Done():
			return nil
		case <-p.abort:
			return nil
		case <-timer.C:
		}
		now := time.Now()
		switch p.catchUp(now); {
		case now.Before(p.deadline):
			timer.Reset(p.limit.pingIfSlow(now, p.deadline).Sub(now))
		case p.startWaiting(now):
			return nil
		default:
			p.cancel(errTimedOut)
		}
	}
}

// finish continues a call whose first try has begun. r is the report that the try has sent, or nil if there is none yet. finish
// makes further tries, and blocks until there is an answer, the deadline passes, p.ctx ends, the client is closed or, with
// p.once, every node has failed. Without an error the report has the answer; with one, ignore the report. Before it returns,
// finish cancels all tries that are unary calls.
func (p *pendingCall) finish(r *report) (*report, *Error) {
	var decider *node
	defer func() { p.end(decider) }()
	if r != nil && r.err == nil && r.isAnswer() {
		return r, nil
	}
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		now := time.Now()
		p.catchUp(now)
		p.noteOverdue(now)
		if r != nil && r.err != nil && r.err.GRPC == codes.DeadlineExceeded {
			p.startWaiting(now) // the node's timer was faster than the client's
		}
		if r != nil && r.isAnswer() && !p.isSuperseded(r) {
			p.passOverWrongPort(r)
			if p.endsWith(r, now) {
				if r.err == nil {
					decider = r.node
				}
				return r, r.err
			}
			p.noteFailure(r, now)
		}
		if p.needsTry || !now.Before(p.deadline) {
			p.startWaiting(now)
		}
		switch {
		case p.isAborted():
			return nil, p.timeoutError().closed()
		case p.ctx.Err() != nil || !now.Before(p.deadline):
			return nil, p.timeoutError()
		case p.rejection != nil && len(p.waitingFor) == 0:
			p.rejection.sent = p.sent
			return nil, p.rejection
		}
		if p.needsTry && p.rejection == nil && !now.Before(p.notBefore) {
			p.retry(now)
			if p.once && len(p.waitingFor) == 0 && len(p.failed) > 0 {
				return nil, p.lastErr
			}
		}
		timer.Reset(time.Until(earlier(p.wakeAt(now), p.limit.pingIfSlow(now, p.deadline))))
		select {
		case r = <-p.reports:
		case <-timer.C:
			r = nil
		case <-p.ctx.Done():
			r = nil
		case <-p.abort:
			r = nil
		}
	}
}

// end cleans up after finish. decider is the node that has decided the call, or nil.
func (p *pendingCall) end(decider *node) {
	p.countMisses(decider)
	p.ended.Store(true)
	if p.cancel != nil {
		p.cancel(nil)
	}
	if p.extended {
		p.limit.stopWaiting()
	}
}

// retry begins the next try if there is a node for it, and the retry budget allows it.
func (p *pendingCall) retry(now time.Time) {
	paid := p.budgeted && !p.retryOf.isConnectionFailure()
	if p.overBudget = paid && !p.client.budget.spend(); p.overBudget {
		return
	}
	if !p.startTry(now) && len(p.failed) > 0 && !p.once {
		p.askFailedNodesAgain(now)
	}
	if paid && p.needsTry {
		p.client.budget.refund()
	}
}

// wakeAt returns when finish has something to do even without a report: a pause ends, a try is overdue, or the deadline
// has come. now is the present time. It changes nothing. The result is never after p.deadline, and may be in the past.
func (p *pendingCall) wakeAt(now time.Time) time.Time {
	at := p.deadline
	if now.Before(p.notBefore) {
		at = earlier(at, p.notBefore)
	} else if p.overBudget { // other calls may refill the budget
		at = earlier(at, now.Add(min(max(p.deadline.Sub(now)/4, minPause), maxPause)))
	}
	for _, t := range p.waitingFor {
		if !t.overdue {
			at = earlier(at, t.overdueAt())
		}
	}
	return at
}

// noteOverdue sets p.needsTry if a try has become overdue by now. That try continues, and its answer still counts. It marks
// such a try, so that each counts once. The caller begins the next try.
func (p *pendingCall) noteOverdue(now time.Time) {
	for _, t := range p.waitingFor {
		if !t.overdue && !now.Before(t.overdueAt()) {
			t.setOverdue(now)
			p.needsTry, p.retryOf = true, &report{node: t.node}
		}
	}
}

// passOverWrongPort changes r into the report of a failed connection if r says that its address does not serve the limiter,
// so that another node is asked. It notes that address in p.wrongPorts. Once all addresses are wrong, r stays as it is, so
// that the call fails under every policy. Other reports stay too. Call it for each answer, before endsWith.
func (p *pendingCall) passOverWrongPort(r *report) {
	if r.err == nil || !r.err.wrongPort {
		return
	}
	if !slices.Contains(p.wrongPorts, r.node) {
		p.wrongPorts = append(p.wrongPorts, r.node)
	}
	if len(p.wrongPorts) < len(p.client.topology.Load().nodes) {
		r.err, r.broken = errUnavailable(r.node.address+": "+r.err.Message), true
	}
}

// endsWith reports whether r ends the call. r.isAnswer must be true. r ends the call unless the connection failed or
// the node answered UNAVAILABLE, or the node gave up at a deadline that has moved since. Then the caller must pass r to noteFailure before the next try. If r ends the call, endsWith
// removes its try from p.waitingFor. With an error, endsWith also sets r.err.sent and r.err.unanswered if another try may have
// reached a server.
func (p *pendingCall) endsWith(r *report, now time.Time) bool {
	if r.broken || r.err != nil && (r.err.overloaded || r.err.GRPC == codes.Unavailable) {
		return false
	}
	if r.err != nil && r.err.GRPC == codes.DeadlineExceeded && p.delay > 0 && now.Before(p.deadline) {
		return false
	}
	p.stopWaitingFor(r.node)
	if p.overtook = p.maybeSent(); r.err != nil {
		r.err.unanswered = p.overtook
		r.err.sent = r.err.sent || r.err.unanswered
	}
	return true
}

// noteFailure notes that the try which sent r has failed: startTry then passes over its node until askFailedNodesAgain
// is called. If the node answered that it cannot decide, and p.once is not set, noteFailure also sets p.notBefore: the
// caller must not call startTry earlier. But if r.noStream is set, startTry may ask the same node again at once, by a
// unary call. r.err must not be nil. noteFailure removes the try from p.waitingFor and sets p.needsTry, but neither waits nor
// begins a try. For the rejection of an overloaded node it sets p.rejection instead.
func (p *pendingCall) noteFailure(r *report, now time.Time) {
	p.stopWaitingFor(r.node)
	if r.err.overloaded { // another node would only forward the call to the same holder
		p.rejection, p.lastErr, p.lastFailed = r.err, r.err, r.node
		return
	}
	p.needsTry, p.retryOf = true, r
	p.sent = p.sent || r.err.sent || !r.broken
	if r.noStream { // the same node is asked again
		p.unary = true
		return
	}
	p.lastErr, p.lastFailed = r.err, r.node
	p.failed = append(p.failed, r.node)
	if r.broken || p.once {
		p.paused = false
	} else {
		p.limit.ping(now)
		p.startPause(now)
	}
}

// stopWaitingFor notes that the try at n has ended. It cancels nothing. startTry may then ask n again, unless n is in
// p.failed.
func (p *pendingCall) stopWaitingFor(n *node) {
	p.waitingFor = slices.DeleteFunc(p.waitingFor, func(t *try) bool { return t.node == n })
}

// maybeSent reports whether a server may have seen the call, and so may have counted it.
func (p *pendingCall) maybeSent() bool { return p.sent || len(p.waitingFor) > 0 }

// askFailedNodesAgain lets the failed nodes be asked again. Call it when startTry has found no other node. If there was
// a pause since the last try that failed, it asks one of them now. Otherwise it sets p.notBefore: the caller must wait
// until then, and call startTry. askFailedNodesAgain itself does not wait.
func (p *pendingCall) askFailedNodesAgain(now time.Time) {
	p.failed = p.failed[:0]
	if !p.paused {
		p.startPause(now)
		return
	}
	p.paused = false
	p.startTry(now)
}

// startPause sets p.notBefore, so that nodes which could not decide get time. Neither startPause nor startTry waits
// until then: the caller must. The pause is no longer than the last error advises.
func (p *pendingCall) startPause(now time.Time) {
	p.pause = min(max(2*p.pause, minPause), maxPause)
	pause := time.Duration(float64(p.pause) * (0.5 + 0.5*rand.Float64()))
	if p.lastErr != nil && p.lastErr.RetryAfter > 0 {
		pause = min(pause, p.lastErr.RetryAfter)
	}
	p.notBefore, p.paused = now.Add(pause), true
}

// observeRetry notifies the observers that the call is sent again, because of p.retryOf. That must not be nil. startTry calls it
// for each try but the first. It blocks until the observers return.
func (p *pendingCall) observeRetry() {
	if len(p.client.observers) == 0 || p.retryOf.declined {
		return
	}
	why := p.retryOf.err
	if why == nil {
		why = &Error{Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded, Message: "no answer yet", cause: context.DeadlineExceeded}
	}
	p.client.observers.retried(p.ctx, p.retryOf.node.address, why)
}

// explain returns the error of the unary try t with a message that says more than grpc does about a
// closed client or a deadline. It may change and return e itself. It runs in the try's goroutine.
func (t *try) explain(e *Error) *Error {
	p, ended := t.call, context.DeadlineExceeded
	switch {
	case e.GRPC != codes.Canceled:
	case errors.Is(context.Cause(p.unaryCtx), errTimedOut):
		e.GRPC, e.cause, ended = codes.DeadlineExceeded, context.DeadlineExceeded, context.Canceled
	case p.client.over.Load() && p.unaryCtx.Err() == nil:
		return e.closed()
	}
	had := t.limit.deadline(time.Now()).Sub(p.first.begun)
	if waitedFor, ok := strings.CutPrefix(e.Message, ended.Error()); ok {
		e.Message = noAnswerText(had) + waitedFor // such as " while waiting for connections to become ready"
	} else if e.GRPC == codes.DeadlineExceeded && strings.Contains(e.Message, "RST_STREAM") {
		e.Message = noAnswerText(had) // the node's timer for the deadline was faster than the client's
	}
	return e
}

// timeoutError returns the error of a call whose deadline has passed or whose context has ended: why its last try
// failed, or else that there was no answer. If the caller canceled the call the error always says so. Otherwise, if no
// try has begun yet, set the Message yourself: it names a wrong time.
func (p *pendingCall) timeoutError() *Error {
	e := errNoAnswer(p.ctx, p.deadline.Sub(p.first.begun))
	if p.lastErr != nil && e.GRPC != codes.Canceled {
		*e = *p.lastErr
		// The queue of a node that answers nothing is full because of the outage.
		e.queued = e.queued && p.lastFailed.answeredSince(p.limit.begun)
	}
	e.sent = p.maybeSent()
	return e
}
