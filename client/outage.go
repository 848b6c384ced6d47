package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/limiter/contract"
)

// A Policy says what becomes of a request if the limiter does not decide: no node answers in time, or those that answer
// cannot decide.
//
// Some calls fail under every policy, so that a client of your API cannot get past its limits by bad input:
//   - a request that is wrong, such as one with an unknown tier or a key that is too long;
//   - a call whose context was canceled, or had a deadline that passed before the call.
//
// While no node answers, the client finds by itself what each node would refuse, such as an empty key or limits that cannot
// be read. It does not know the limiter's policy: a tier or a meter that is not there passes then, and so do limits that the
// policy does not allow.
//
// The policy doesn't apply to a key that is known to be over its limit, which stays denied until its wait is over (see
// [WithoutDenyCache]). Nor does a call pass that timed out in a queue of this client while the nodes were answering.
// [WithAllowance] limits how many other requests pass.
//
// The policy also applies to calls that an overloaded node rejects ([ErrOverloaded]). But while nodes
// reject calls, a key that they have recently denied doesn't fail open, even after its wait is over.
// That ends when the key has had no denial and no rejected call for ten seconds.
//
// A context whose deadline passes during the call follows the policy. If clients of your API can choose that deadline,
// do not serve the request once its context has ended.
type Policy int

const (
	// FailClosed: the call fails with an error that is ErrUndecided (errors.Is).
	FailClosed Policy = iota
	// FailOpen: the request is allowed, and the answer's Exactness is Undecided. But the call fails if the limiter
	// refuses this client: a node answers that it does not take the token, or the name in the certificate.
	//
	// A TLS handshake that fails is an outage, so requests pass if this client's certificate is missing, has expired or is
	// of another authority. Often the client sees only that the connection was closed. Call [Client.Ready] to find that out.
	FailOpen
	// FailOpenRefused: as FailOpen, and the request is also allowed if the limiter refuses this client. But the call fails
	// if its context has a traceparent, because a proxy may have rejected the trace context.
	FailOpenRefused
)

// String returns closed, open or open_refused, and Policy(n) for any other value n.
func (p Policy) String() string {
	switch p {
	case FailClosed:
		return "closed"
	case FailOpen:
		return "open"
	case FailOpenRefused:
		return "open_refused"
	}
	return fmt.Sprintf("Policy(%d)", int(p))
}

// A call that has failed goes through three steps, until one has a result:
//
//  1. unlessOutage returns errors that the caller must get under every policy.
//  2. lastingDenial denies a key that is known to be over its limit.
//  3. applyPolicy lets the request pass, or returns the error. It is skipped for a key that
//     denials.failsClosed reports.

// unlessOutage returns nil if a call failed only because it got no decision, and otherwise the
// error for its caller. The call was made at asked and has failed with e. refusal is the error with
// which every node would reject the request, or nil.
func (c *Client) unlessOutage(ctx context.Context, asked time.Time, e, refusal *Error) error {
	if !c.isOutage(ctx, e) || isAbandoned(ctx, asked) {
		return e
	}
	if refusal != nil {
		return refusal
	}
	return nil
}

// lastingDenial returns the remembered denial that takes the place of e, the error of a call for r.
func (c *Client) lastingDenial(r *CheckRequest, minimums Meters, e *Error, now time.Time) (Decision, bool) {
	if errors.Is(e, ErrClosed) && c.policy == FailClosed {
		return Decision{}, false
	}
	return c.denials.findLasting(r, minimums, now)
}

// applyPolicy returns nil if a request of key, whose call failed with e, passes without a decision.
// It counts the request against the allowance, unless it is a peek or is rejected anyway.
func (c *Client) applyPolicy(ctx context.Context, key countedKey, peek bool, e *Error) error {
	if c.policy == FailClosed || e.queued {
		return e
	}
	if !c.allowances.take(key, peek || failopen.IsRejected(ctx)) {
		over := *e
		over.Message += "; the allowance for requests without a decision is used up"
		over.diagnosis = errors.Join(e.diagnosis, failopen.ErrAllowance)
		if !undecided(e.GRPC) { // FailOpenRefused treats a refusal as an outage
			over.Code, over.GRPC = contract.ServiceUnavailable, codes.Unavailable
		}
		return &over
	}
	return nil
}

// isOutage reports whether e, which must not be nil, means that the limiter decides nothing for this client, and not
// that this request was wrong. That the limiter refuses this client's certificate or token counts only under
// FailOpenRefused, and only if ctx has no trace context. The result is also true if the caller canceled the call:
// ask isAbandoned too.
func (c *Client) isOutage(ctx context.Context, e *Error) bool {
	refused := e.GRPC == codes.Unauthenticated || e.GRPC == codes.PermissionDenied
	return undecided(e.GRPC) || refused && c.policy == FailOpenRefused && !hasTrace(ctx)
}

// isAbandoned reports whether a call that was made at asked, and has failed, did so because of its caller, who canceled
// ctx or made the call after the deadline of ctx. A deadline that passed during the call does not count. An abandoned
// call says nothing about the limiter, and never lets a request pass: the API's client may have caused it, as by a
// deadline that it sends along.
func isAbandoned(ctx context.Context, asked time.Time) bool {
	end, ok := ctx.Deadline()
	return ok && !asked.Before(end) || errors.Is(ctx.Err(), context.Canceled)
}

// noteOutcome reports to c.outage, which logs when an outage begins or ends, how a call that was made at asked has ended. e
// is the error of the call, or nil. An error for which isOutage returns false, such as that of a wrong request, counts
// as a decision. But if the request was so wrong that it could not be sent, the call does not count at all, and neither
// does an undecided call that its caller abandoned. It may notify the observers, so call it without a lock that a call of the
// client needs.
func (c *Client) noteOutcome(ctx context.Context, asked time.Time, e *Error) {
	switch outage := e != nil && c.isOutage(ctx, e); {
	case e != nil && e.queued:
		c.outage.noteQueued(time.Now(), e)
	case e != nil && e.overloaded:
		now := time.Now()
		if c.room != nil {
			c.room.rejected.setIfOlder(now, pingInterval)
		}
		c.denials.noteRejection(now)
		c.outage.noteRejection(now, e)
	case e == nil || !outage && !e.unsendable:
		c.outage.noteDecided()
	case outage && !isAbandoned(ctx, asked):
		c.outage.noteUndecided(time.Now(), e)
	}
}

// outageLogPause is the least time between two log lines about the same subject: an outage fails every call.
const outageLogPause = time.Second

// An outage logs when the limiter stops deciding and when it decides again, and notifies the observers. It costs a call
// that was decided one atomic load.
type outage struct {
	log       *slog.Logger
	policy    Policy
	observers observers

	logged atomic.Bool // the last log line says that the limiter does not decide
	lines  throttle.Throttle
	queued throttle.Throttle // of the lines about calls that a queue has rejected

	overloadLines throttle.Throttle
	rejected      atomic.Int64 // calls that overloaded nodes have rejected since the last such line

	mu        sync.Mutex // guards the rest, and changes of logged
	undecided int        // calls since the last log line that says that the limiter decides
}

// noteUndecided must be called, without o.mu, for each call that the limiter did not decide. e says why, and now is the
// present time. Unless the outage is logged already, noteUndecided logs it and notifies the observers, once a second at
// most.
func (o *outage) noteUndecided(now time.Time, e *Error) {
	if o.logBegin(now, e) {
		o.observers.outage(e)
	}
}

// rejectionLogPause is the least time between two log lines about calls that a queue or an
// overloaded node has rejected.
const rejectionLogPause = 10 * time.Second

// noteRejection logs that an overloaded node rejected a call. That neither begins nor ends an outage.
func (o *outage) noteRejection(now time.Time, e *Error) {
	o.rejected.Add(1)
	if o.overloadLines.Due(now, rejectionLogPause) {
		o.log.Warn("the limiter is overloaded and is rejecting calls: run sluice status to find the cause",
			"policy", o.policy.String(), "rejected", o.rejected.Swap(0), "error", e)
	}
}

// noteQueued logs that a call didn't get through a queue of this client. That is no outage.
func (o *outage) noteQueued(now time.Time, e *Error) {
	if o.queued.Due(now, rejectionLogPause) {
		o.log.Warn("calls are arriving faster than the limiter can handle them, so some are rejected", "error", e)
	}
}

// logBegin counts an undecided call. It logs the outage and returns true, unless that was done already or the last line
// is too recent. e says why the call was not decided. In the second case a later call of logBegin logs the outage. If the result
// is true the caller must notify the observers. logBegin locks o.mu.
func (o *outage) logBegin(now time.Time, e *Error) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.undecided++
	if o.logged.Load() || !o.lines.Due(now, outageLogPause) {
		return false
	}
	o.logged.Store(true)
	o.log.Warn("the limiter is unavailable", "policy", o.policy.String(), "undecided", o.undecided, "error", e)
	return true
}

// noteDecided must be called, without o.mu, for each call that the limiter decided, or refused as wrong. If an outage
// was logged, noteDecided logs its end and notifies the observers. But within a second of the last log line it does
// nothing: then a later call of noteDecided does that.
func (o *outage) noteDecided() {
	if o.logged.Load() && o.logEnd(time.Now()) {
		o.observers.outage(nil)
	}
}

// logEnd logs the end of an outage and returns true: the caller must then notify the observers. It returns false if
// another goroutine has logged the end, or if the last log line is less than outageLogPause old. In the second case the
// end is still to be logged: the caller must call logEnd again when a later call is decided. logEnd locks o.mu.
func (o *outage) logEnd(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.logged.Load() || !o.lines.Due(now, outageLogPause) {
		return false
	}
	o.log.Info("the limiter is available again", "undecided", o.undecided)
	o.logged.Store(false)
	o.undecided = 0
	return true
}
