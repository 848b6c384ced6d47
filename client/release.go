package client

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// How a slot's last call is made. It continues after Release or Detach has returned, but not for long: a failover takes
// about half a second, and a slot that could not be freed comes free when its lease expires.
const (
	lastCallFor      = 3 * time.Second        // all tries together
	lastCallTimeout  = 500 * time.Millisecond // the longest for one try, unless the caller's timeout is longer
	minLastCallPause = 50 * time.Millisecond  // after the first try; it doubles each time
)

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
		return c.releaseSlot(ctx, s, s.expiresByLocked())
	}
	return c.startLastCall(ctx, s.renewOnceLocked(), func(error) {})
}

// releaseSlot begins to free a slot in the background, and does not wait: awaitCall and Close do. expires is when the
// lease expires at the latest. If the slot cannot be freed, c.unfreed has it until then. c.renewals.mu may be locked.
func (c *Client) releaseSlot(ctx context.Context, s *slot, expires time.Time) *lastCall {
	return c.startLastCall(ctx, s.release, func(why error) {
		if !errors.Is(why, ErrNotSettled) {
			c.unfreed.add(expires, why)
		}
	})
}

// release asks the limiter to free the slot, and blocks until there is an answer or timeout has passed. It returns nil
// also if the lease had ended before. It settles s.cost and s.used, and the error is ErrNotSettled if they do not count
// although the slot is free. If they are wrong, it frees the slot without them, which may take another timeout. After
// any other error it does not try again: startLastCall does. It reads s without a lock, so s must have no holder any more.
func (s *slot) release(ctx context.Context, timeout time.Duration) *Error {
	if s.cost == nil && s.used.isNone() {
		return s.sendRelease(ctx, timeout, nil, Meters{})
	}
	e := s.used.validate()
	if e == nil {
		e = s.sendRelease(ctx, timeout, s.cost, s.used)
	}
	if e == nil || e.GRPC != codes.InvalidArgument || e.unsendable {
		return e
	}
	if plain := s.sendRelease(ctx, timeout, nil, Meters{}); plain != nil {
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
func (s *slot) sendRelease(ctx context.Context, timeout time.Duration, cost *uint32, used Meters) *Error {
	req := &sluicev1.ReleaseRequest{LeaseId: s.id, Cost: cost, Meters: used.proto()}
	res, e := invoke(ctx, s.client, s.client.routeTo(ctx, s.partition, timeout), sluicev1.RateLimiterServiceClient.Release, req)
	if res.GetSettled() || res.GetMetersSettled() {
		s.client.denials.noteSettled(s.key, res.GetSettled() && (s.reserved == nil || unitsOf(cost, 0) < uint64(*s.reserved)))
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
func (s *slot) renewOnceLocked() func(ctx context.Context, timeout time.Duration) *Error {
	req := renewRequestLocked([]*slot{s})
	return func(ctx context.Context, timeout time.Duration) *Error {
		res, e := s.client.sendRenewals(ctx, s.client.routeTo(ctx, s.partition, timeout), req)
		_, e = readRenewal(res, 0, time.Now(), e)
		return e
	}
}

// startLastCall calls try in the background until try succeeds or is refused, or lastCallFor has passed. The end of ctx
// does not stop that, and Close waits for it. try gets the time that it may take, and returns nil for a success; an error that is
// not ErrUndecided is a refusal. startLastCall does not block and never returns nil: to wait for the result call awaitCall.
//
// If no try succeeds, startLastCall calls failed before the returned lastCall is done. If the client is closed,
// startLastCall calls failed at once, and try not at all. failed must not take c.renewals.mu, which the caller may
// hold.
func (c *Client) startLastCall(ctx context.Context, try func(ctx context.Context, timeout time.Duration) *Error, failed func(why error)) *lastCall {
	call := &lastCall{done: make(chan struct{})}
	ok := c.spawnUntil(ctx, time.Now().Add(lastCallFor), func(ctx context.Context) {
		defer close(call.done)
		if e := c.repeatLastCall(ctx, try); e != nil {
			call.err = e
			failed(e)
		}
	})
	if !ok {
		call.err = ErrClosed
		failed(ErrClosed)
		close(call.done)
	}
	return call
}

// repeatLastCall calls try, with pauses, until it succeeds, is refused or ctx ends, and blocks until then. So ctx must have
// a deadline. It returns nil after a success, else the last error. If the caller's metadata in ctx is refused, it tries
// again without that. try gets the time that it may take: the call's timeout at first, then twice as much each time, up to
// lastCallTimeout if that is longer. An error that is not ErrUndecided is a refusal.
func (c *Client) repeatLastCall(ctx context.Context, try func(ctx context.Context, timeout time.Duration) *Error) *Error {
	timeout := c.timeoutOf(ctx) // so that a caller who waits gets the first error
	longest := max(lastCallTimeout, timeout)
	for pause := minLastCallPause; ; pause *= 2 {
		e := try(ctx, timeout)
		if e != nil && (e.unsendable || e.GRPC == codes.Unauthenticated) && hasMetadata(ctx) {
			// The slot must be freed even if the caller's metadata is refused.
			ctx = metadata.NewOutgoingContext(ctx, nil)
			e = try(ctx, timeout)
		}
		timeout = min(2*timeout, longest)
		if e == nil || !undecided(e.GRPC) || !sleep(ctx, pause) {
			return e
		}
	}
}

// awaitCall is as awaitCalls for one call, and returns its error or nil. For a nil call it returns nil at once.
func (c *Client) awaitCall(ctx context.Context, call *lastCall) error {
	if call == nil {
		return nil
	}
	return cmp.Or(c.awaitCalls(ctx, call)...)
}

// awaitCalls blocks until all calls are done, but not longer than c.timeoutOf(ctx): the deadline and the end of ctx do not
// shorten the wait. It returns one error for each call that has failed or is not done. The error of the latter is
// ErrUndecided (errors.Is), and such a call continues. No call may be nil. Call it without c.renewals.mu.
func (c *Client) awaitCalls(ctx context.Context, calls ...*lastCall) (errs []error) {
	limit := c.newTimeLimit(context.Background(), time.Now(), c.timeoutOf(ctx))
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
