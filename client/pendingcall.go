package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/limiter/contract"
)

// The pause after a node could not decide. It doubles each time, and each is shortened by up to a half at random.
const (
	minPause = 2 * time.Millisecond
	maxPause = 100 * time.Millisecond
)

// A pendingCall is one call of the limiter, which may take several tries at several nodes. Only the goroutine of its
// caller uses it; tries that run in other goroutines send reports.
//
//	try ── answer ─────────────────────────────────▶ returned
//	  ├── connection failed ─ another node, at once ─▶ try   (no node is left: after a pause)
//	  ├── UNAVAILABLE ─ a short pause ───────────────▶ try   at another node if there is one
//	  └── no answer when due ─ another node ─────────▶ try   and the first answer counts
type pendingCall struct {
	client    *Client
	ctx       context.Context
	deadline  time.Time
	partition int // of the key, or anywhere

	// The request: check, or what method sends.
	check  streamCheck // its Cost points to cost, as the caller may change its own once the call is over
	cost   uint32
	unary  bool                                       // the check must not share a stream
	method func(context.Context, *node) (any, *Error) // makes a unary call; nil: the request is check

	once bool          // each node is asked once at most
	work time.Duration // how much longer than for a single check a node may take

	// reports has room for all that the first try sends. Later tries may find it full, and their reports are dropped:
	// the caller has a timer of its own.
	reports chan *report
	first   try
	idle    bool // no try is left that could use this memory

	waitingFor []*node       // asked, without an answer so far
	failed     []*node       // could not decide; not asked again before a pause
	notBefore  time.Time     // when the next try may start
	pause      time.Duration // the last one
	paused     bool          // there was a pause since the last try that failed

	unaryCtx   context.Context // of the tries that are unary calls; nil: there were none
	cancel     context.CancelFunc
	lastReport *report // the last that did not end the call; nil: there was none
	lastErr    *Error  // of the last try that failed
	sent       bool    // a server may have seen a try that has ended
}

// anywhere stands for the partition of a request without a key, or of any key while the partitions are not known.
const anywhere = -1

// do makes the call. It blocks until there is an answer, the deadline passes, the context ends, the client is closed
// or, with p.once, every node has failed. now is the present time. The caller must have set the client, ctx, deadline,
// partition, request and reports of p.
//
// If the error is nil the report has the answer. Otherwise ignore the report: the error is that of the last try, or
// says that there was no answer in time. Call do once for each p. Only if p.idle is true afterwards may p be reset for
// another call. The report is part of p: copy the answer out of it first.
func (p *pendingCall) do(now time.Time) (*report, *Error) {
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
	if !p.startTry(now) {
		return nil, errClosed()
	}
	if p.unaryCtx != nil {
		return p.finish(p.firstReport())
	}
	// A stream always sends a report, also when ctx has ended. To wait for ctx here as well would cost each check about
	// as much as its answer.
	r := <-p.reports
	if r.err != nil || !r.isAnswer() {
		return p.finish(r)
	}
	p.idle = true
	return r, nil
}

// firstReport blocks until the first report of a unary call arrives, which startTry must have begun. If p.ctx ends
// before, it returns an empty report. Pass the result to finish in both cases.
func (p *pendingCall) firstReport() *report {
	select {
	case r := <-p.reports:
		return r
	case <-p.ctx.Done():
		return new(report)
	}
}

// finish continues a call whose first report is r. It returns r if r ends the call. Otherwise it makes further tries
// and blocks until one ends the call, the deadline passes, the context ends, the client is closed or, with p.once,
// every node has failed. It then cancels all tries that are unary calls. If the error is not nil, ignore the report.
func (p *pendingCall) finish(r *report) (*report, *Error) {
	defer func() {
		if p.cancel != nil {
			p.cancel()
		}
	}()
	if r.err == nil && r.isAnswer() {
		return r, nil
	}
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		now := time.Now()
		if r.node != nil {
			if r.isAnswer() {
				if p.endsWith(r) {
					return r, r.err
				}
				p.noteFailure(r, now)
			}
			p.lastReport = r
		}
		switch {
		case p.client.over.Load():
			return nil, errClosed()
		case p.ctx.Err() != nil || !now.Before(p.deadline):
			return nil, p.timeoutError()
		}
		if !now.Before(p.notBefore) && !p.startTry(now) && len(p.failed) > 0 {
			if !p.once {
				p.askFailedNodesAgain(now)
			} else if len(p.waitingFor) == 0 {
				return nil, p.lastErr
			}
		}
		wakeAt := p.deadline
		if now.Before(p.notBefore) {
			wakeAt = earlier(p.notBefore, wakeAt)
		}
		timer.Reset(time.Until(wakeAt))
		select {
		case r = <-p.reports:
		case <-timer.C:
			r = new(report)
		case <-p.ctx.Done():
			return nil, p.timeoutError()
		}
	}
}

// endsWith reports whether r ends the call. r.isAnswer must be true. r ends the call unless the connection failed or
// the node answered UNAVAILABLE: then the caller must pass r to noteFailure before the next try. If r ends the call
// with an error, endsWith also sets r.err.sent and r.err.unanswered if another try may have reached a server.
func (p *pendingCall) endsWith(r *report) bool {
	if r.broken || r.err != nil && r.err.GRPC == codes.Unavailable {
		return false
	}
	p.stopWaitingFor(r.node)
	if r.err != nil {
		r.err.unanswered = p.maybeSent()
		r.err.sent = r.err.sent || r.err.unanswered
	}
	return true
}

// noteFailure notes that the try which sent r has failed: startTry then passes over its node until askFailedNodesAgain
// is called. If the node answered that it cannot decide, and p.once is not set, noteFailure also sets p.notBefore: the
// caller must not call startTry earlier. But if r.noStream is set, startTry may ask the same node again at once, by a
// unary call. noteFailure neither waits nor begins a try.
func (p *pendingCall) noteFailure(r *report, now time.Time) {
	p.stopWaitingFor(r.node)
	p.sent = p.sent || r.err.sent || !r.broken
	if r.noStream { // the same node is asked again
		p.unary = true
		return
	}
	p.lastErr = r.err
	p.failed = append(p.failed, r.node)
	if r.broken || p.once {
		p.paused = false
	} else {
		p.startPause(now)
	}
}

// stopWaitingFor notes that the try at n has ended. It cancels nothing. startTry may then ask n again, unless n is in
// p.failed.
func (p *pendingCall) stopWaitingFor(n *node) {
	p.waitingFor = slices.DeleteFunc(p.waitingFor, func(w *node) bool { return w == n })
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

// observeRetry notifies the observers that the call is sent again, because the node of p.lastReport failed or was late.
// Call it for each try but the first. If p.lastReport is nil it does nothing.
func (p *pendingCall) observeRetry() {
	if len(p.client.observers) == 0 || p.lastReport == nil {
		return
	}
	why := p.lastReport.err
	if why == nil {
		why = &Error{Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded, Message: "no answer yet", cause: context.DeadlineExceeded}
	}
	p.client.observers.retried(p.ctx, p.lastReport.node.address, why)
}

// explain returns the error of a unary call with a message that says more than grpc does about a closed client or a
// deadline. It may change and return e itself. p.unaryCtx must be set. The goroutine of a try may call explain.
func (p *pendingCall) explain(e *Error) *Error {
	if e.GRPC == codes.Canceled && p.client.over.Load() && p.unaryCtx.Err() == nil {
		return e.closed()
	}
	if waitedFor, ok := strings.CutPrefix(e.Message, context.DeadlineExceeded.Error()); ok {
		e.Message = p.noAnswerText() + waitedFor // such as " while waiting for connections to become ready"
	}
	return e
}

// noAnswerText returns the message for a call without an answer in time. It means nothing before the first try has
// begun.
func (p *pendingCall) noAnswerText() string {
	had := p.deadline.Sub(p.first.begun)
	if had < time.Millisecond { // rounded it could say 0s
		return "no answer within " + had.String()
	}
	return "no answer within " + had.Round(time.Millisecond).String()
}

// timeoutError returns the error of a call whose deadline has passed or whose context has ended: why its last try
// failed, or else that there was no answer. If the caller canceled the call the error always says so. Otherwise, if no
// try has begun yet, set the Message yourself: it names a wrong time.
func (p *pendingCall) timeoutError() *Error {
	cause := p.ctx.Err()
	canceled := errors.Is(cause, context.Canceled)
	if p.lastErr != nil && !canceled {
		e := *p.lastErr
		e.sent = p.maybeSent()
		return &e
	}
	e := &Error{
		Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded, Message: p.noAnswerText(),
		RequestID: RequestID(p.ctx), cause: context.DeadlineExceeded, sent: p.maybeSent(),
	}
	if canceled {
		e.GRPC, e.Message, e.cause = codes.Canceled, "the caller canceled the call", cause
	}
	return e
}

// errUnavailable returns the error of a try that failed on this side of the connection. The error says that no node has
// seen the request: set its field sent if one may have.
func errUnavailable(message string) *Error {
	return &Error{Code: contract.ServiceUnavailable, GRPC: codes.Unavailable, Message: message}
}

// errClosed returns the error of a call of a closed client. It is both ErrClosed and ErrUndecided (errors.Is).
func errClosed() *Error {
	return &Error{Code: contract.ServiceUnavailable, GRPC: codes.Canceled, Message: "the client is closed", cause: ErrClosed}
}

// closed returns the error to use in place of e if the call failed because the client was closed. It does not find out
// whether that is so.
func (e *Error) closed() *Error {
	closed := errClosed()
	closed.RequestID, closed.sent = e.RequestID, e.sent
	return closed
}
