package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A slot's last call continues in the background after Release or Detach has returned:
//
//	first try ── no decision ─▶ waits at the retryGate ─▶ retry ── no decision ─▶ pause, and waits again
//
// It ends when a node accepts or rejects it, when its time is over, or when the client is closed.
// Nodes settle a lease only once, so a release whose response was lost is safe to repeat.
const (
	// maxLeaseExtension is how much longer than its time to live a lease can last: nodes extend
	// leases by the time in which none of them could renew one, up to this limit.
	maxLeaseExtension = maxTTL

	// failoverTime covers the loss of one node. Callers and Close wait that long at most, and Detach
	// is retried that long. For the same time a release goes ahead of older ones, whose partitions
	// may be unavailable for much longer.
	failoverTime = 3 * time.Second

	retryTimeout  = 500 * time.Millisecond // unless the caller's timeout is longer
	minRetryPause = 50 * time.Millisecond
	maxRetryPause = 500 * time.Millisecond
)

// A lastTry makes one try of a last call, and returns nil for a success. A retry asks each node
// once at most.
type lastTry func(ctx context.Context, timeout time.Duration, retry bool) *Error

// A lastCall releases a slot, or renews it for a worker elsewhere, in the background.
type lastCall struct {
	done chan struct{} // closed when there are no further tries
	err  error         // of the last try; may be read when done is closed
}

// endSlotLocked begins the last call for a slot that has no holder in this client any more, and does not wait for it.
// c.renewals.mu must be locked. The call frees the slot if the run is over. If a holder has detached the slot for a
// worker elsewhere, and no worker has released it by this client, the call renews it once more instead. To wait for the
// result, unlock c.renewals.mu and call awaitCall.
func (c *Client) endSlotLocked(ctx context.Context, s *slot) *lastCall {
	if s.isRunOver() {
		return c.releaseSlot(ctx, s, s.ttl)
	}
	return c.startLastCall(ctx, c.releasing, failoverTime, s.renewOnceLocked(), func(error, bool) {})
}

// releaseSlot begins to free a slot in the background, and keeps trying for as long as a lease with
// this ttl can live. It does not wait: awaitCall and Close do. A slot that may stay taken is added
// to c.unfreed. c.renewals.mu may be locked.
func (c *Client) releaseSlot(ctx context.Context, s *slot, ttl time.Duration) *lastCall {
	scope, try := c.settling, s.release
	if !s.hasUsage() {
		scope, try = c.releasing, s.releaseUnlessHeld
	}
	lifetime := ttl + maxLeaseExtension
	expired := time.Now().Add(lifetime)
	return c.startLastCall(ctx, scope, lifetime, try, func(why error, background bool) {
		if now := time.Now(); !errors.Is(why, ErrNotSettled) && now.Before(expired) {
			c.unfreed.add(now.Add(ttl), why)
		}
		if background && s.hasUsage() {
			c.unsettled.add(why)
		}
	})
}

// releaseUnlessHeld is release, but stops retrying if this client holds the lease again, as after
// a new Acquire of the same run. The new holder needs the slot, and frees it later.
func (s *slot) releaseUnlessHeld(ctx context.Context, timeout time.Duration, retry bool) *Error {
	if retry && s.client.renewals.holds(s.id) {
		return nil
	}
	return s.release(ctx, timeout, retry)
}

// release asks the limiter to free the slot, and blocks until there is an answer or timeout has passed. It returns nil
// also if the lease had ended before. It settles s.cost and s.used, and the error is ErrNotSettled if they do not count
// although the slot is free. If they are wrong, it frees the slot without them, which may take another timeout. After
// any other error it does not try again: startLastCall does. It reads s without a lock, so s must have no holder any more.
func (s *slot) release(ctx context.Context, timeout time.Duration, retry bool) *Error {
	if !s.hasUsage() {
		return s.sendRelease(ctx, timeout, retry, nil, Meters{})
	}
	e := s.used.validate()
	if e == nil {
		e = s.sendRelease(ctx, timeout, retry, s.cost, s.used)
	}
	if e == nil || e.GRPC != codes.InvalidArgument || e.unsendable {
		return e
	}
	if plain := s.sendRelease(ctx, timeout, retry, nil, Meters{}); plain != nil {
		return plain
	}
	e.cause, e.Message = ErrNotSettled, e.Message+"; the lease is released, and what was reserved stays counted"
	return e
}

// sendRelease asks the limiter to free the slot, and to settle used and, unless it is nil, cost. It blocks until there is an
// answer, timeout has passed or ctx ends. It returns nil if the slot is free, also if the lease had ended before. The error
// is ErrNotSettled if the slot is free but cost or used does not count. After any other error the slot may still be taken. A
// settlement outdates the remembered denials of the key. sendRelease tries further nodes itself, and does not change s. Call it
// without renewals.mu.
func (s *slot) sendRelease(ctx context.Context, timeout time.Duration, once bool, cost *uint32, used Meters) *Error {
	req := &sluicev1.ReleaseRequest{LeaseId: s.id, Cost: cost, Meters: used.proto()}
	r := s.client.routeTo(ctx, s.partition, timeout)
	r.once = once
	res, e := invoke(ctx, s.client, r, sluicev1.RateLimiterServiceClient.Release, req)
	if res.GetSettled() || res.GetMetersSettled() {
		refunded := res.GetSettled() && (s.reserved == nil || unitsOf(cost, 0) < uint64(*s.reserved))
		s.client.denials.noteSettled(s.key, refunded)
		if s.pairedKey != 0 {
			s.client.denials.noteSettled(s.pairedKey, refunded)
		}
	}
	switch {
	case e != nil && e.GRPC != codes.FailedPrecondition:
		return e
	case cost != nil && !res.GetSettled():
		return errNotSettled("its cost")
	case !used.isNone() && !res.GetMetersSettled():
		return errNotSettled("what it used of meters")
	}
	return nil
}

// renewOnceLocked returns a function that renews this slot alone. The function blocks until there is an answer or its
// timeout has passed, and does not note the result in s. c.renewals.mu must be locked for renewOnceLocked, but not when
// the function is called.
func (s *slot) renewOnceLocked() lastTry {
	req := renewRequestLocked([]*slot{s})
	return func(ctx context.Context, timeout time.Duration, retry bool) *Error {
		r := s.client.routeTo(ctx, s.partition, timeout)
		r.once = retry
		res, e := s.client.sendRenewals(ctx, r, req)
		_, e = readRenewal(res, 0, time.Now(), e)
		return e
	}
}

// startLastCall calls try in the background until it succeeds or is rejected, lifetime has passed,
// or scope ends. ctx only supplies values. To wait for the result, call awaitCall.
//
// If no try succeeds, it calls failed before the lastCall is done. background is false if the
// first try was rejected, so that a caller who waits gets the error. If the client is closed,
// failed is called at once, so it must not take c.renewals.mu, which the caller may hold.
func (c *Client) startLastCall(
	ctx, scope context.Context, lifetime time.Duration, try lastTry, failed func(why error, background bool),
) *lastCall {
	call := &lastCall{done: make(chan struct{})}
	ok := c.spawn(func() {
		defer close(call.done)
		if retried, e := c.repeatLastCall(inScope(ctx, scope), lifetime, try); e != nil {
			call.err = e
			failed(e, retried)
		}
	})
	if !ok {
		call.err = ErrClosed
		failed(ErrClosed, true)
		close(call.done)
	}
	return call
}

// repeatLastCall calls try until it succeeds, is rejected, lifetime has passed or ctx ends, and returns
// the last error. retried reports whether the first try got no decision.
func (c *Client) repeatLastCall(ctx context.Context, lifetime time.Duration, try lastTry) (retried bool, e *Error) {
	tryOnce := func(timeout time.Duration, retry bool) *Error {
		e := try(ctx, timeout, retry)
		if e != nil && (e.unsendable || e.GRPC == codes.Unauthenticated) && hasTrace(ctx) {
			// The slot must be freed even if a proxy rejects the caller's trace context.
			ctx = metadata.NewOutgoingContext(ctx, nil)
			e = try(ctx, timeout, retry)
		}
		return e
	}
	isPending := func() bool { return e != nil && undecided(e.GRPC) }

	begun, timeout := time.Now(), c.timeoutOf(ctx)
	if e = tryOnce(min(timeout, lifetime), false); !isPending() {
		return false, e
	}
	ctx, cancel := context.WithDeadline(ctx, begun.Add(lifetime))
	defer cancel()
	sleep(ctx, retryPause(0))
	for isPending() && c.retries.enter(ctx, time.Since(begun) < failoverTime) {
		// An attempt that ctx has interrupted says less about the cause than the one before.
		if next := tryOnce(max(timeout, retryTimeout), true); next == nil || !undecided(next.GRPC) || ctx.Err() == nil {
			e = next
		}
		if isPending() {
			sleep(ctx, retryPause(time.Since(begun)))
		}
		c.retries.leave()
	}
	return true, e
}

// retryPause returns the pause for a call that has been failing for age. So pauses double up to
// their cap, and each is shortened by up to a half at random.
func retryPause(age time.Duration) time.Duration {
	pause := min(max(age, minRetryPause), maxRetryPause)
	return pause - rand.N(pause/2)
}

// awaitCall is as awaitCalls for one call, and returns its error or nil. For a nil call it returns nil at once.
func (c *Client) awaitCall(ctx context.Context, call *lastCall) error {
	if call == nil {
		return nil
	}
	return cmp.Or(c.awaitCalls(ctx, call)...)
}

// awaitCalls blocks until all calls are done, but not longer than c.timeoutOf(ctx) or failoverTime: the deadline and the end
// of ctx do not shorten the wait. It returns one error for each call that has failed or is not done. The error of the
// latter is ErrUndecided (errors.Is), and such a call continues. No call may be nil. Call it without c.renewals.mu.
func (c *Client) awaitCalls(ctx context.Context, calls ...*lastCall) (errs []error) {
	limit := c.newTimeLimit(context.Background(), time.Now(), min(c.timeoutOf(ctx), failoverTime))
	for _, call := range calls {
		call.wait(&limit)
		if err := call.result(); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// wait blocks until the call is done or limit has passed.
func (call *lastCall) wait(limit *timeLimit) {
	for left := limit.left(time.Now()); left > 0; left = limit.left(time.Now()) {
		select {
		case <-call.done:
			return
		case <-time.After(left):
		}
	}
}

// result returns the error of a call that is done, and otherwise an error that is ErrUndecided. It does not wait.
func (call *lastCall) result() error {
	select {
	case <-call.done:
		return call.err
	default:
		return &Error{
			Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded,
			Message: "no answer yet; still trying", cause: context.DeadlineExceeded,
		}
	}
}
