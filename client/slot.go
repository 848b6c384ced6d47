package client

import (
	"cmp"
	"slices"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A slot is the slot of one run as this client knows it. Each holder has a Lease of its own, and the client renews the
// slot once for all of them:
//
//	several holders ── one releases or detaches ──▶ the others keep it; nothing is sent
//	one holder ─────── releases ──────────────────▶ freed
//	one holder ─────── detaches ──────────────────▶ renewed once more, for a worker in another process
//	any ────────────── ended, or not renewed ─────▶ lost, and each holder is notified
//	not renewed ────── a holder settles ──────────▶ released, as the nodes may have extended the lease
//
// What the last holder does counts for all, except as isRunOver says.
type slot struct {
	client    *Client
	id        string  // of the lease, as the limiter knows it
	partition int     // of the run's key, or anywhere
	key       uint64  // the hash of that key, as denials has it; 0 if this client knows only the id
	reserved  *uint32 // the RequestCost; nil if there was none, or if this client knows only the id
	// pairedKey is the hash of the organization if id stands for its lease too, and otherwise 0.
	pairedKey uint64

	// The rest is guarded by client.renewals.mu.

	runID    string   // empty if this client knows only the id
	limits   string   // that the run was acquired with; empty if it has a tier, or if this client knows only the id
	holders  []*Lease // each in state leaseHeld; without any the slot is no longer renewed
	detached bool     // a holder has left it to a worker
	worked   bool     // a worker that attached it by this client has released it
	lapsed   bool     // lost by this client's clock alone, and not released since
	cost     *uint32  // what the run really cost; nil: not known
	used     Meters   // what it really used of meters, as far as known

	ttl     time.Duration // the longest that a holder asks for
	expires time.Time     // the lease lives at least until then
	dueAt   time.Time     // when to renew it
	failed  int           // renewals that failed since the last that succeeded
	err     error         // of the last renewal; when the slot is lost, why
}

// newSlot returns the slot of a run whose lease has this id.
func (c *Client) newSlot(run *sluicev1.AcquireRequest, id string) *slot {
	key := countedKeyOfRun(run)
	return &slot{
		client: c, id: id, runID: run.GetRunId(), partition: c.topology.Load().partition(key),
		key: c.denials.hash(key), limits: limitsOf(run.GetTier()), reserved: run.RequestCost,
	}
}

// hasOwnCost reports whether s has another RequestCost than first. To have none differs from each number.
func (s *slot) hasOwnCost(first *slot) bool {
	if s.reserved == nil || first.reserved == nil {
		return s.reserved != first.reserved
	}
	return *s.reserved != *first.reserved
}

// hasUsage reports whether the release of s settles a cost or meters.
func (s *slot) hasUsage() bool { return s.cost != nil || !s.used.isNone() }

// isRunOver says what is to become of the slot when its last holder has let go. If it returns true the slot must be
// freed. If it returns false a holder has detached the slot for a worker in another process, and it must stay taken. A
// worker of this client may release the slot even before the handler detaches its own lease: then the run is over too.
// client.renewals.mu must be locked.
func (s *slot) isRunOver() bool { return !s.detached || s.worked }

// expiresByLocked returns the latest time at which the lease expires if it is not renewed any more. client.renewals.mu
// must be locked.
func (s *slot) expiresByLocked() time.Time { return time.Now().Add(s.ttl) }

// addHolderLocked makes the new Lease l a holder of its slot. r.mu must be locked. If this client already has a slot
// with the same id, l.slot becomes that slot. renewNow reports whether the slot is new to this client or must live
// longer than so far. For a new slot, whose expires is zero, the caller must set expires and dueAt before it unlocks
// r.mu: otherwise renewLeases takes the slot for expired. If the client is closed, l is lost at once, and renewNow
// means nothing.
func (r *renewals) addHolderLocked(l *Lease) (renewNow bool) {
	s := r.held[l.slot.id]
	if s == nil {
		s = l.slot
		r.held[s.id] = s
	}
	s.limits, s.runID = cmp.Or(s.limits, l.slot.limits), cmp.Or(s.runID, l.slot.runID)
	l.slot = s
	l.runID = cmp.Or(l.runID, s.runID)
	s.holders = append(s.holders, l)
	renewNow = l.ttl > s.ttl
	s.ttl = max(s.ttl, l.ttl)
	if r.closed {
		r.loseLocked(s, ErrClosed)
	}
	return renewNow
}

// removeHolder ends l, if it is still held, and sets its state to by: leaseReleased or leaseDetached. If l was the last
// holder of its slot, removeHolder calls end to begin the slot's last call, and returns that call. removeHolder locks r.mu
// itself, so end must neither lock it nor block. The call is nil if there is none to wait for, as when others still hold the
// slot. removeHolder also returns the state of l: it is not by if l had ended in another way before. If l had ended in the same
// way before, the call is the one that was returned then. To release a lapsed slot that has a usage begins its last call too.
func (r *renewals) removeHolder(l *Lease, by leaseState, end func(s *slot) *lastCall) (*lastCall, leaseState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := l.slot
	if l.state == leaseLost && by == leaseReleased {
		// Without a usage nothing is sent: another process may have joined the run since it was lost.
		if s.lapsed && s.hasUsage() && (l.attached || s.isRunOver()) {
			s.lapsed, s.worked = false, s.worked || l.attached
			l.lastCall = end(s)
		}
		return l.lastCall, leaseLost
	}
	if l.state != leaseHeld {
		if l.state != by {
			return nil, l.state
		}
		return l.lastCall, by
	}
	l.state = by
	s.detached = s.detached || by == leaseDetached
	s.worked = s.worked || by == leaseReleased && l.attached
	s.holders = slices.DeleteFunc(s.holders, func(h *Lease) bool { return h == l })
	if len(s.holders) == 0 {
		delete(r.held, s.id)
		l.lastCall = end(s)
		return l.lastCall, by
	}
	s.ttl = 0
	for _, h := range s.holders {
		s.ttl = max(s.ttl, h.ttl)
	}
	return nil, by
}

// loseLocked ends a slot because of err: all its holders lose their leases, and it is no longer renewed. It does not
// free the slot. r.mu must be locked. Unless the client was closed, the caller must pass the slot to reportLost after
// it has unlocked r.mu.
func (r *renewals) loseLocked(s *slot, err error) {
	for _, l := range s.holders {
		l.state, l.err = leaseLost, err
		close(l.lost)
	}
	s.holders, s.err = nil, err
	delete(r.held, s.id)
}
