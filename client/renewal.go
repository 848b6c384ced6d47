package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// When a lease with time to live T is renewed, counted from its last renewal:
//
//	T/4      it may be renewed, if another lease is due
//	T/3      it is due
//	…        if that fails: again after T/60, then after pauses that double up to T/6, each changed by up to a fifth at
//	         random. None takes more than half of the time that is left, down to T/30: about nine tries
//	T        it is lost
const (
	dueAfter        = 3  // part of T
	earlyBy         = 12 // part of T by which a lease may be renewed before it is due
	minRenewalPause = 60 // part of T
	maxRenewalPause = 6  // part of T
	lastTryWithin   = 30 // part of T. Without it a lease is lost although the limiter is back 6 s before its 30 s end

	// maxRenewals is the most that the API takes in one call.
	maxRenewals = 10_000

	// One call may take a quarter of the time that the shortest lease has left, within these bounds, as all leases wait
	// for it.
	minRenewalTimeout = 50 * time.Millisecond
	maxRenewalTimeout = time.Second
)

// renewals are the slots that a client keeps alive. Its methods may be called from many goroutines. Those whose names
// end in Locked need mu to be locked; call the others without it.
type renewals struct {
	wake chan struct{} // has room for one element; makes renewLeases look again

	mu     sync.Mutex       // guards the rest, and the changing parts of each slot and Lease
	held   map[string]*slot // by lease id; each has a holder
	nextAt time.Time        // when renewLeases looks again by itself
	closed bool             // no slot is held any more
}

// init must be called once, before all other methods.
func (r *renewals) init() {
	r.wake = make(chan struct{}, 1)
	r.held = map[string]*slot{}
}

// addAcquired has the slot of l renewed from now on, and returns l. The slot was just granted until expires. If this client
// had acquired the same run before and still holds it, addAcquired returns that Lease instead, and l must be dropped: to
// release it would free the slot. If the client is closed the returned lease is lost, and the caller must free the slot.
// addAcquired locks r.mu.
func (r *renewals) addAcquired(l *Lease, expires time.Time) *Lease {
	r.mu.Lock()
	defer r.mu.Unlock()
	if first := r.acquirerLocked(l.slot.id); first != nil {
		first.slot.renewedLocked(time.Now(), expires)
		return first
	}
	r.addHolderLocked(l)
	if l.state == leaseHeld {
		l.slot.renewedLocked(time.Now(), expires)
		r.wakeByLocked(l.slot.dueAt)
	}
	return l
}

// acquirerLocked returns the Lease that Acquire returned for the slot with this lease id. It returns nil if that Lease
// is no longer held, or if this client has only attached the slot. r.mu must be locked.
func (r *renewals) acquirerLocked(id string) *Lease {
	s := r.held[id]
	if s == nil {
		return nil
	}
	for _, l := range s.holders {
		if !l.attached {
			return l
		}
	}
	return nil
}

// addAttached makes l a holder of its slot, of which only the lease id is known. The slot is renewed at once, in the
// background, if it is new to this client or must live longer than so far. If the client is closed l is lost. l comes from
// newLease. If the client holds the slot already, l.slot becomes that slot. addAttached locks r.mu.
func (r *renewals) addAttached(l *Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.addHolderLocked(l) || l.state != leaseHeld {
		return
	}
	now, s := time.Now(), l.slot
	if s.expires.IsZero() {
		s.expires = now.Add(l.ttl)
	}
	s.dueAt = now
	r.wakeByLocked(now)
}

// holds reports whether this client holds the slot with this lease id.
func (r *renewals) holds(id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.held[id] != nil
}

// close ends the leases of all slots with ErrClosed, and of any that is added later. It does not free the slots: it
// calls each for every slot that was held. close locks r.mu itself, so each must neither lock it nor block. Closing again does
// nothing.
func (r *renewals) close(each func(s *slot)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for _, s := range r.held {
		r.loseLocked(s, ErrClosed)
		each(s)
	}
}

// wakeByLocked makes sure that renewLeases looks for due slots at t or earlier. It does not wait. r.mu must be locked.
// Before you unlock it, set the dueAt of the slot: wakeByLocked does not.
func (r *renewals) wakeByLocked(t time.Time) {
	if !t.Before(r.nextAt) {
		return
	}
	select {
	case r.wake <- struct{}{}:
	default: // it will look anyway
	}
}

// renewedLocked notes that the limiter has granted or renewed the lease until expires at least, and when it is due
// next. It sends nothing. now is the present time. client.renewals.mu must be locked.
func (s *slot) renewedLocked(now, expires time.Time) {
	s.failed, s.err = 0, nil
	s.expires = expires
	s.dueAt = now.Add(expires.Sub(now) / dueAfter)
}

// notRenewedLocked notes that a renewal failed because of e, which must not be nil, and sets s.dueAt to when to try again. The
// slot is still held: takeDue ends it when the lease has expired. client.renewals.mu must be locked.
func (s *slot) notRenewedLocked(now time.Time, e *Error) {
	pause := s.ttl / maxRenewalPause
	if shift := min(s.failed, 16); s.ttl/minRenewalPause<<shift < pause {
		pause = s.ttl / minRenewalPause << shift
	}
	s.failed++
	s.err = e
	pause = time.Duration(float64(pause) * (0.8 + 0.4*rand.Float64()))
	s.dueAt = now.Add(min(pause, max(s.expires.Sub(now)/2, s.ttl/lastTryWithin)))
}

// takeDue returns the slots to renew now, at most maxRenewals, and how long that may take. They stay due until noteRenewals
// gets the result. If there are none, call takeDue again at nextAt, or as soon as r.wake delivers. takeDue also ends the
// slots whose leases have expired, and returns them as lost: the caller must pass them to reportLost. takeDue locks r.mu.
func (r *renewals) takeDue(now time.Time) (due, lost []*slot, timeout time.Duration, nextAt time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	timeout = maxRenewalTimeout
	nextAt = now.Add(time.Hour)
	for _, s := range r.held {
		if !now.Before(s.expires) {
			r.loseLocked(s, errExpired(s.err))
			s.lapsed = true
			lost = append(lost, s)
			continue
		}
		timeout = min(timeout, s.expires.Sub(now)/4)
		nextAt = earlier(nextAt, earlier(s.dueAt, s.expires))
	}
	r.nextAt = nextAt
	if nextAt.After(now) {
		return nil, lost, 0, nextAt
	}
	for _, s := range r.held {
		if early := s.ttl / earlyBy; !s.dueAt.Add(-early).After(now) && len(due) < maxRenewals {
			due = append(due, s)
		}
	}
	return due, lost, max(timeout, minRenewalTimeout), nextAt
}

// errExpired returns the error for the holders of a lease that has expired. err says why the last renewal failed, and
// is nil if none has failed since the last that succeeded.
func errExpired(err error) error {
	if err == nil {
		return errors.New("client: the lease has expired")
	}
	return fmt.Errorf("client: the lease has expired: %w", err)
}

// renewLeases renews all leases in time, and blocks until the client is closed. New starts it, in the only goroutine
// that may run it.
func (c *Client) renewLeases() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for c.background.Err() == nil {
		due, lost, timeout, nextAt := c.renewals.takeDue(time.Now())
		c.reportLost(lost)
		if len(due) > 0 {
			c.renewAtHolders(due, timeout)
			continue
		}
		timer.Reset(time.Until(nextAt))
		select {
		case <-c.background.Done():
		case <-c.renewals.wake:
		case <-timer.C:
		}
	}
}

// renewAtHolders renews slots by one call for each node that holds some of their partitions, and waits for all calls.
func (c *Client) renewAtHolders(slots []*slot, timeout time.Duration) {
	top := c.topology.Load()
	parts := map[*node][]*slot{} // nil: any node
	for _, s := range slots {
		holder := top.holder(s.partition)
		parts[holder] = append(parts[holder], s)
	}
	var calls sync.WaitGroup
	for _, part := range parts {
		r := c.routeTo(c.background, part[0].partition, timeout)
		r.once = true
		calls.Go(func() { c.renew(part, r) })
	}
	calls.Wait()
}

// renew renews the leases of slots by one call, and blocks for the timeout of r at most. It notes for each slot whether that
// succeeded, and itself passes those that are lost to reportLost; if the client is closed meanwhile, it does neither. There may
// be maxRenewals slots at most. renew locks c.renewals.mu.
func (c *Client) renew(slots []*slot, r route) {
	asked := time.Now()
	c.renewals.mu.Lock()
	req := renewRequestLocked(slots)
	c.renewals.mu.Unlock()
	res, e := c.sendRenewals(c.background, r, req)
	if c.background.Err() != nil {
		return
	}
	c.noteOutcome(c.background, asked, e)
	c.reportLost(c.renewals.noteRenewals(slots, res, asked, e))
}

// sendRenewals sends req, to further nodes if one fails, and blocks for the timeout of r at most. Without an error the
// response has one result for each lease, in their order, which may be an error itself. It notes nothing in the slots.
func (c *Client) sendRenewals(ctx context.Context, r route, req *sluicev1.RenewRequest) (*sluicev1.RenewResponse, *Error) {
	res, e := invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.Renew, req)
	if e == nil && len(res.GetResults()) != len(req.GetLeases()) {
		e = errIncomplete("Renew")
	}
	return res, e
}

// noteRenewals notes for each slot whether a call that was made at asked has renewed its lease. res is the answer to
// the call, with one result for each slot, in their order. If the call failed, e is its error, and the slots are tried
// again later. noteRenewals returns the slots that are lost, as the limiter does not renew their leases any more: the
// caller must pass them to reportLost. noteRenewals locks r.mu.
func (r *renewals) noteRenewals(slots []*slot, res *sluicev1.RenewResponse, asked time.Time, e *Error) (lost []*slot) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, s := range slots {
		if len(s.holders) == 0 { // released meanwhile
			continue
		}
		switch expires, failed := readRenewal(res, i, asked, e); {
		case failed == nil:
			s.renewedLocked(now, expires)
		case e == nil && !undecided(failed.GRPC):
			r.loseLocked(s, failed)
			lost = append(lost, s)
		default:
			s.notRenewedLocked(now, failed)
		}
	}
	return lost
}

// readRenewal returns until when the lease with index i in res lives at least, or why it was not renewed. The call
// was made at asked. If e is not nil the call failed with it, and res is not read. Otherwise res must have a result
// with index i.
func readRenewal(res *sluicev1.RenewResponse, i int, asked time.Time, e *Error) (time.Time, *Error) {
	if e != nil {
		return time.Time{}, e
	}
	r := res.GetResults()[i]
	if st := r.GetError(); st != nil && codes.Code(st.GetCode()) != codes.OK {
		return time.Time{}, readStatus(st)
	}
	if r.GetExpiresInMs() == 0 {
		return time.Time{}, errIncomplete("Renew")
	}
	return asked.Add(millis(r.GetExpiresInMs())), nil
}

// renewRequestLocked returns the request to renew these slots, in their order, and sends nothing. renewals.mu of their
// client must be locked.
func renewRequestLocked(slots []*slot) *sluicev1.RenewRequest {
	req := &sluicev1.RenewRequest{Leases: make([]*sluicev1.LeaseRenewal, len(slots))}
	for i, s := range slots {
		req.Leases[i] = &sluicev1.LeaseRenewal{LeaseId: s.id, TtlMs: uint32(min(s.ttl.Milliseconds(), math.MaxUint32)), Limits: s.limits}
	}
	return req
}

// reportLost logs slots that loseLocked has ended, and notifies the observers. Call it without c.renewals.mu: the run id and
// error of a lost slot no longer change. It blocks until the observers return.
func (c *Client) reportLost(slots []*slot) {
	for _, s := range slots {
		args := []any{"run_id", s.runID, "error", s.err}
		if s.runID == "" {
			args = append(args, "remedy", "attach the lease with Client.AttachRun to see the run ID in this log line")
		}
		c.log.Warn("lease lost", args...)
		c.observers.leaseLost(s.runID, s.err)
	}
}
