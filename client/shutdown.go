package client

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Shutdown frees the slots of all runs and closes the client. Call it when the process has finished its work, as it
// does not wait for runs to end. Runs that are still going on lose their leases with ErrClosed, which ends the contexts
// of functions called by Run.
//
// It blocks until that is done or ctx ends. If no node answers, it keeps trying to settle costs and
// meters until the deadline of ctx, or for three seconds if ctx has none. Releases that settle
// nothing get three seconds at most. So do not pass a context that has ended already, such as the
// one by which a signal stops the program: no time would be left to free the slots.
//
// It returns nil if every slot that this client took is free, or was detached for a worker in another process.
// Otherwise the error says how many slots may stay taken until their leases expire, whether Shutdown or an earlier
// Release or Close could not free them. The client is closed in any case.
//
// Calls after Shutdown fail as after [Client.Close].
func (c *Client) Shutdown(ctx context.Context) error {
	c.renewals.close(func(s *slot) { c.endSlotLocked(ctx, s) })
	defer context.AfterFunc(ctx, c.giveUp)()
	settleFor := failoverTime
	if deadline, ok := ctx.Deadline(); ok {
		settleFor = time.Until(deadline)
	}
	err := c.closeWithin(settleFor)
	<-c.ended // Close did not wait if another goroutine is closing the client
	return cmp.Or(c.unfreed.err(time.Now()), err)
}

// Close closes the client without freeing the slots of runs that are still going on: they lose their leases with
// ErrClosed, and the slots come free when these expire. Most programs call [Client.Shutdown] instead.
//
// Close first waits for calls of Acquire, Release and Detach that are under way, for three seconds at most, and
// logs how many leases stay unsettled. Closing again does nothing, does not wait, and returns nil. After an
// error, which is that of a connection, the client is closed all the same.
//
// Other calls that are under way, and all later ones, get no decision: they fail with ErrClosed, or pass if the policy
// lets them. So close the client when no request needs it any more.
func (c *Client) Close() error { return c.closeWithin(failoverTime) }

// closeWithin closes the client, and gives pending settlements settleFor to succeed.
func (c *Client) closeWithin(settleFor time.Duration) error {
	c.mu.Lock()
	if c.closing {
		c.mu.Unlock()
		return nil
	}
	c.closing = true
	c.mu.Unlock()

	defer close(c.ended)
	c.unsettled.hold()
	defer c.unsettled.flush()
	defer time.AfterFunc(settleFor, c.giveUp).Stop()
	defer time.AfterFunc(failoverTime, c.stopReleasing).Stop()
	c.stop()
	c.renewals.close(func(s *slot) { // first, as nobody renews these leases while the calls below are waited for
		if s.isRunOver() {
			c.unfreed.add(s.expiresByLocked(), ErrClosed)
		}
	})
	c.acquires.Wait() // they may have slots to free
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.tasks.Wait()
	c.giveUp()
	c.over.Store(true)
	c.delays.close()
	if err := c.membership.close(); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	return nil
}

// unfreed are slots that no run of this client uses any more, but that no call could free. Each stays taken until its
// lease expires.
type unfreed struct {
	mu      sync.Mutex // guards the rest
	expires []time.Time
	why     error // of the slot that was added last
}

// add notes a slot that was not freed because of why, and whose lease expires at the given time at the latest. It locks u.mu, and
// does not try to free the slot.
func (u *unfreed) add(expires time.Time, why error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.expires) == cap(u.expires) { // before it grows
		u.dropExpiredLocked(time.Now())
	}
	u.expires, u.why = append(u.expires, expires), why
}

// err returns nil if the leases of all slots that were added have expired at now. Otherwise the error has the number of
// the others, and why the last one was not freed. It locks u.mu, and forgets the expired slots.
func (u *unfreed) err(now time.Time) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.dropExpiredLocked(now)
	if len(u.expires) == 0 {
		return nil
	}
	return fmt.Errorf("client: %d leases not released: %w", len(u.expires), u.why)
}

// dropExpiredLocked forgets the slots whose leases have expired at now. u.mu must be locked.
func (u *unfreed) dropExpiredLocked(now time.Time) {
	u.expires = slices.DeleteFunc(u.expires, func(t time.Time) bool { return !now.Before(t) })
}
