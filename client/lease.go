package client

import (
	"cmp"
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/limiter/contract"
)

// A Lease stands for a run's slot, as one holder of it. The client renews the slot in the background until the holder
// releases it, detaches it for a worker in another process, or loses it. If the process dies the slot comes free when
// the lease's time to live has passed. A renewal that fails is tried again as long as the lease lives.
//
// A slot may have several holders, each with a Lease of its own: see [Client.Attach] and [Lease.Share]. It is freed
// when all holders in the same client have released theirs. A client does not know of holders in other processes, and
// frees the slot although they still work. So leave a run to another process by [Lease.Detach], not by Release.
//
// The methods may be called from many goroutines. Those of a nil *Lease, or of an empty Lease, do nothing: they stand
// for a run that passed without a decision and has no slot.
type Lease struct {
	slot     *slot
	runID    string        // empty if this client knows only the lease's id
	ttl      time.Duration // that this holder asks for
	attached bool          // made by Attach, for a worker, and not by Acquire
	lost     chan struct{} // closed when state becomes leaseLost

	// The rest is guarded by the client's renewals.mu.

	state    leaseState
	err      error     // if lost, why
	lastCall *lastCall // of the slot, if this holder was the last; else nil
}

// isNone reports whether l stands for a run without a slot.
func (l *Lease) isNone() bool { return l == nil || l.slot == nil }

type leaseState uint8

const (
	leaseHeld leaseState = iota // and renewed
	leaseReleased
	leaseDetached
	leaseLost
)

// ID returns the lease's id, with which a worker can [Client.Attach] it. Whoever knows the id can release the lease, so
// do not show it to clients of your API. It is empty for a run without a slot.
func (l *Lease) ID() string {
	if l.isNone() {
		return ""
	}
	return l.slot.id
}

// RunID returns the id of the run. It is empty if this client knows only the lease's id, as a worker that called
// [Client.Attach].
func (l *Lease) RunID() string {
	if l.isNone() {
		return ""
	}
	return l.runID
}

// Lost returns a channel that is closed when the slot is lost, and may belong to another run: the limiter has ended the
// lease, it could not be renewed in time, or the client was closed. [Lease.Err] then says why. Release and Detach do
// not close it. For a run without a slot the channel is nil, which blocks forever.
func (l *Lease) Lost() <-chan struct{} {
	if l.isNone() {
		return nil
	}
	return l.lost
}

// Err returns why the lease is lost. It returns nil if the lease is held, or was released or detached. It is nil too for a run
// without a slot. It does not wait for the limiter.
func (l *Lease) Err() error {
	if l.isNone() {
		return nil
	}
	l.slot.client.renewals.mu.Lock()
	defer l.slot.client.renewals.mu.Unlock()
	return l.err
}

// Attach returns a Lease for a worker that takes part in a run which another process, or another goroutine, has
// acquired. leaseID is what [Lease.ID] returned there. The client renews the slot, now and from then on, so that it
// outlives this process by ttl: 1 s to 10 min; 0: DefaultTTL.
//
// If another process acquired the run, it must end its own Lease by [Lease.Detach]: its Release would free the slot
// while the worker still needs it.
//
// Attach does not wait. If there is no such lease, or it has ended, the returned one is lost soon after: see
// [Lease.Lost]. If this client renews the slot already, that may take until the next renewal.
//
// This client does not know with which Limits another process acquired the run. Without them a lease that the limiter lost
// in a crash of its nodes is not taken up again, so it may be lost here then.
//
// Each call makes a further holder, whose Lease must be released or detached. For an empty leaseID, that of a run
// which passed without a decision, it returns nil, whose methods do nothing.
//
// If the lease is lost, the log and the observers cannot say of which run: [Client.AttachRun] lets them.
func (c *Client) Attach(leaseID string, ttl time.Duration) *Lease {
	return c.AttachRun(leaseID, "", ttl)
}

// AttachRun returns a Lease for a worker that takes part in a run which was acquired elsewhere, as [Client.Attach] does. leaseID
// and runID are what [Lease.ID] and [Lease.RunID] returned there. runID may be empty: it is only for [Lease.RunID], the log and
// observers here, and the limiter does not see it. AttachRun does not wait. The client renews the slot for ttl (1 s to 10 min; 0:
// DefaultTTL) until you release or detach the Lease, which you must. For an empty leaseID the result is nil, whose methods do
// nothing. If leaseID is wrong or its lease has ended, the Lease is lost at once or soon after; a ttl out of range can have the
// same effect.
func (c *Client) AttachRun(leaseID, runID string, ttl time.Duration) *Lease {
	if leaseID == "" {
		return nil
	}
	if ttl == 0 {
		ttl = DefaultTTL
	}
	l := newLease(&slot{client: c, id: leaseID, runID: runID, partition: anywhere}, ttl)
	l.attached = true
	if e := cmp.Or(checkText("/lease_id", leaseID, maxLeaseID), checkTTL(ttl)); e != nil { // the renewals of other leases would fail with it
		l.state, l.err = leaseLost, e
		close(l.lost)
		return l
	}
	c.renewals.addAttached(l)
	return l
}

// newLease returns a Lease of s that is not renewed yet: pass it to addAcquired or addAttached of the client's
// renewals. ttl is the time to live that renewals ask for.
func newLease(s *slot, ttl time.Duration) *Lease {
	return &Lease{slot: s, runID: s.runID, ttl: ttl, lost: make(chan struct{})}
}

// Share returns a Lease of the same slot for a further holder, such as a goroutine that goes on with the run after the
// request was answered. The slot is freed when both have released theirs. Call Share while l is held: after that the
// slot may be free, and the new lease is lost soon. For a run without a slot Share returns nil, whose methods do
// nothing.
func (l *Lease) Share() *Lease {
	if l.isNone() {
		return nil
	}
	return l.slot.client.AttachRun(l.slot.id, l.runID, l.ttl)
}

// Release ends this holder's part in the run. If no other holder is left in this client, and none has detached the
// slot for a worker elsewhere, the slot is freed. Releasing again only waits for the answer to the first call. After
// Detach or the loss of the lease, Release does nothing; if the lease was lost because the client was closed, Release
// returns ErrClosed.
//
// Release blocks until the limiter has answered, but not longer than the client's timeout ([WithTimeout]). It works
// even if ctx was canceled: only the request id, the trace context and the [WithCallTimeout] of ctx count, and not its
// deadline.
//
// If the error is ErrUndecided (errors.Is) there was no response yet. The client keeps trying in
// the background for as long as the lease can live: its time to live, plus up to ten minutes by
// which nodes extend it after an outage. [Client.Shutdown] and [Client.Close] end that earlier.
func (l *Lease) Release(ctx context.Context) error {
	if l.isNone() {
		return nil
	}
	last, state := l.letGo(ctx, leaseReleased)
	if state == leaseLost && errors.Is(l.Err(), ErrClosed) {
		return ErrClosed // nobody knows here whether the slot was freed
	}
	return l.slot.client.awaitCall(ctx, last)
}

// Settle releases the lease as Release does, and says what the run really cost, in units. If that is less than its
// RequestCost, the rest is given back at once. If it is more, the rest is counted now, even above the limit, so that
// the key's next requests wait. If several holders of this client say a cost, the last one counts. Settling again
// changes nothing.
//
// The error is ErrNotSettled (errors.Is) if the cost does not count, as after Release or after a
// Settle with another cost. What was reserved or settled first stays counted then. After ErrUndecided
// the client keeps trying, and logs a settlement that fails in the end.
//
// Settle also a lease that was lost in an outage. Nodes extend leases by the time for which they
// were away, so the cost may still count.
func (l *Lease) Settle(ctx context.Context, cost uint32) error {
	return l.SettleMeters(ctx, &cost, Meters{})
}

// SettleMeters releases the lease and says what the run really cost, as [Lease.Settle] does, and also what it really used of
// meters. It blocks for the client's timeout at most. The error is ErrUndecided (errors.Is) if there was no answer yet, and
// ErrNotSettled if cost or used does not count. used may name meters that the run has not reserved. What was reserved of a meter
// that used leaves out stays counted, and so does the RequestCost if cost is nil. If several holders of this client name a meter,
// the last one counts.
//
// If a name or a number is wrong, the lease is released all the same and nothing is settled. The error is ErrNotSettled
// (errors.Is) then, and says what is wrong, also while no node answers.
func (l *Lease) SettleMeters(ctx context.Context, cost *uint32, used Meters) error {
	if l.isNone() {
		return nil
	}
	noted := l.noteUsage(cost, used)
	if err := l.Release(ctx); err != nil || noted {
		return orWrongUsage(err, cost, used)
	}
	return errTooLate()
}

// noteUsage notes, for the release of l's slot, what the run really cost, unless cost is nil, and what it used of meters. It
// returns true. The cost, and the units of each meter in used, replace earlier ones. If l is neither held nor lapsed it notes nothing.
// It then returns false if the numbers come too late: the slot lacks one of them, or has another amount.
// l must have a slot. noteUsage locks renewals.mu. It neither validates nor sends: the caller releases l afterwards.
func (l *Lease) noteUsage(cost *uint32, used Meters) bool {
	s := l.slot
	s.client.renewals.mu.Lock()
	defer s.client.renewals.mu.Unlock()
	if l.state == leaseHeld || l.state == leaseLost && s.lapsed {
		s.cost = cmp.Or(copyOf(cost), s.cost)
		s.used = s.used.merge(used, func(_, last uint32) uint32 { return last })
	}
	return (cost == nil || s.cost != nil && *s.cost == *cost) && s.used.includes(used)
}

// Detach ends this holder's part in the run but leaves the slot taken, for a worker in another process that takes over
// by [Client.Attach]. The worker has the lease's full time to live to do so. If other holders are left in this client,
// they keep the slot. If a worker has attached the lease by this client and has released it already, the run is over,
// and the slot is freed.
//
// Detach blocks until the limiter has answered, but not longer than the client's timeout ([WithTimeout]). It works even
// if ctx was canceled or its deadline has passed.
//
// If the error is ErrUndecided (errors.Is) there was no answer yet: the client goes on trying for up to three seconds.
// Any other error means that the lease has ended, or that the limiter refused to renew it for the worker.
func (l *Lease) Detach(ctx context.Context) error {
	if l.isNone() {
		return nil
	}
	last, state := l.letGo(ctx, leaseDetached)
	switch state {
	case leaseLost:
		return l.Err()
	case leaseReleased:
		return &Error{Code: contract.Gone, GRPC: codes.FailedPrecondition, Message: "the lease was released"}
	}
	return l.slot.client.awaitCall(ctx, last)
}

// letGo sets the state of l to by, which is leaseReleased or leaseDetached, if l is still held. l must have a slot. If l was the
// last holder, letGo begins the call that frees the slot or renews it for a worker. It locks renewals.mu, and does not wait. It
// returns that call, for awaitCall, or nil if there is none to wait for, and the state that l has then.
func (l *Lease) letGo(ctx context.Context, by leaseState) (*lastCall, leaseState) {
	c := l.slot.client
	return c.renewals.removeHolder(l, by, func(s *slot) *lastCall { return c.endSlotLocked(ctx, s) })
}
