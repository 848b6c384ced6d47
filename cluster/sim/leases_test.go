package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// leases records what nodes did with leases, and which answers clients got. Decisions are checked against it.
type leases struct {
	w       *world
	lastID  uint64 // of runs and leases
	byNonce map[uint64]*lease
	byKey   map[key][]*lease

	prolonged     []time.Duration // by partition: by how much all holders together made leases last longer
	takenOver     []moment        // by partition: when a node last took it over that may lack leases
	prolongedThen []time.Duration // by partition: what prolonged was at that moment
	lastLoss      moment          // when holder and copies of a partition were last lost together

	granted, renewed, released, denied int // answers that clients got
}

// lease is one that some node has granted.
type lease struct {
	key        key
	nonce      uint64
	grantedAt  moment
	known      bool   // a client has it
	liveUntil  moment // by the answers that the client got, it lives at least until then
	extendedAt moment // when the client got the last of these answers

	// The lease is not live after maxEnd, and what it was prolonged by since it was granted.
	maxEnd          moment
	prolongedBefore time.Duration // leases.prolonged when it was granted
	resumedAt       moment        // when it was renewed after its end, as a holder may do that lacks leases; 0: never

	releasing        bool   // the client has asked to release it
	releaseSeen      bool   // some node has released it, or has found it ended
	releasedAt       moment // when the client learned that it is released; 0: never
	grantedUncopied  bool   // the client got it while there was no copy
	releasedUncopied bool   // the client learned of the release while there was no copy
	releaseUnsure    bool   // the holder knew no such lease, as holder and copies had been lost: it may come back
}

// init prepares an empty record.
func (l *leases) init(w *world) {
	l.w = w
	l.byNonce, l.byKey = make(map[uint64]*lease), make(map[key][]*lease)
	l.prolonged, l.takenOver = make([]time.Duration, w.partitions), make([]moment, w.partitions)
	l.prolongedThen = make([]time.Duration, w.partitions)
	l.lastLoss = never
}

// recordDoubt records that a holder begins that may lack some leases.
func (w *world) recordDoubt(p limiter.PartitionID, e limiter.Exactness) {
	w.leases.takenOver[p], w.leases.prolongedThen[p] = w.now, w.leases.prolonged[p]
	w.restarts.recordDoubt(p, e)
}

// recordExtended records that a node granted a lease or renewed it, for the time ttl from now on, and returns
// the record. The client may never learn of it.
func (l *leases) recordExtended(k key, nonce uint64, ttl time.Duration) *lease {
	e := l.byNonce[nonce]
	if e == nil {
		e = &lease{key: k, nonce: nonce, grantedAt: l.w.now, prolongedBefore: l.prolonged[k.p]}
		l.byNonce[nonce] = e
		l.byKey[k] = append(slices.DeleteFunc(l.byKey[k], func(o *lease) bool { return l.latestEnd(o).add(20*time.Second) < l.w.now }), e)
	}
	if e.known && l.w.now > e.liveUntil {
		e.resumedAt = l.w.now
	}
	e.maxEnd = max(e.maxEnd, l.w.now.add(ttl))
	return e
}

// latestEnd returns the first moment at which a lease cannot be live any more.
func (l *leases) latestEnd(e *lease) moment {
	return e.maxEnd.add(l.prolonged[e.key.p] - e.prolongedBefore)
}

// inexact reports whether leases may be lost or doubled at the moment.
func (l *leases) inexact() bool {
	until := l.w.ledger.inexactUntil
	return until > 0 && l.w.now < until.add(maxTTL)
}

// checkGranted records that a client has got a lease. It fails the run if the key had no slot left.
func (l *leases) checkGranted(e *lease) {
	l.granted++
	if l.inexact() {
		return
	}
	n := 0
	for _, o := range l.byKey[e.key] {
		if o.known && !o.releasing && o.liveUntil > l.w.now && o.resumedAt <= e.grantedAt {
			n++
		}
	}
	if n > runLimit {
		l.w.fail("one lease too many: key %v has %d, limit %d", e.key, n, runLimit)
	}
}

// checkDenied fails the run if node n denied a lease and the key had a slot left. read is when the node read
// its clock for that.
func (l *leases) checkDenied(n *node, k key, read moment) {
	l.denied++
	if l.inexact() {
		return
	}
	used := 0
	for _, e := range l.byKey[k] {
		if (e.releasedAt == 0 || e.releasedAt > read) && read < l.latestEnd(e).add(l.w.net.maxLateExpiry()) {
			used++
		}
	}
	if used < runLimit {
		l.w.fail("a lease falsely denied by %s: key %v has at most %d, limit %d; the node counts %x", n.name, k, used, runLimit, n.store.liveLeases(k, n.local()))
	}
}

// checkUnknown fails the run if a node says that a lease has ended which must be live.
func (l *leases) checkUnknown(n *node, e *lease) {
	if l.w.now < e.liveUntil && !e.releaseSeen && l.lastLoss < e.grantedAt && !l.inexact() {
		l.w.fail("%s lost lease %d of key %v, live until %v", n.name, e.nonce, e.key, time.Duration(e.liveUntil))
	}
}

// checkRenewedAfterRelease fails the run if a node with a permit renewed a released lease that had not
// expired. An expired one may be renewed by a holder that may lack leases: the client may know better. The
// lease counts as live again.
func (l *leases) checkRenewedAfterRelease(n *node, e *lease, permitted bool) {
	if permitted && l.w.now < e.liveUntil && !l.inexact() && l.lastLoss < e.releasedAt {
		l.w.fail("%s renewed lease %d of key %v, released at %v", n.name, e.nonce, e.key, time.Duration(e.releasedAt))
	}
	e.releaseSeen, e.releasedAt = false, 0
}

// checkRenewedAfterEnd fails the run if node n renewed a lease that had ended at a holder which knew it. read
// is when the node read its clock for that.
func (l *leases) checkRenewedAfterEnd(n *node, e *lease, read moment) {
	ended, p := l.latestEnd(e), e.key.p
	// The node that took over knows the lease if it was live then: by how much it would have lasted longer since does not matter.
	known := l.takenOver[p] < e.maxEnd.add(max(0, l.prolongedThen[p]-e.prolongedBefore))
	mustKnow := e.liveUntil != never && l.lastLoss < e.grantedAt && known
	if mustKnow && read > ended.add(l.w.net.maxLateExpiry()) && !l.inexact() {
		l.w.fail("%s renewed lease %d of key %v, which had ended by %v", n.name, e.nonce, e.key, time.Duration(ended))
	}
}

// allowLoss allows that grants and releases are lost which clients learned of while there was no copy, within
// a time before now.
func (l *leases) allowLoss(within time.Duration) {
	for _, es := range l.byKey {
		for _, e := range es {
			if e.grantedUncopied && l.w.now.since(e.grantedAt) <= within {
				e.liveUntil = never
			}
			if e.releasedUncopied && e.releasedAt > 0 && l.w.now.since(e.releasedAt) <= within {
				e.releasedAt = 0
			}
		}
	}
}

// checkLive compares a key's live leases at node n with the record. now is what the node's clock showed at
// the moment read. It fails the run if the node has a lease that was released, or lacks one that a client
// relies on.
func (l *leases) checkLive(n *node, k key, now limiter.Instant, read moment) {
	if l.inexact() {
		return
	}
	live := n.store.liveLeases(k, now)
	for _, nonce := range live {
		if e := l.byNonce[nonce]; e != nil && e.releasedAt > 0 && e.releasedAt <= read && !e.releaseUnsure {
			l.w.fail("at %s lease %d of key %v is live again, released at %v", n.name, nonce, k, time.Duration(e.releasedAt))
		}
	}
	for _, e := range l.byKey[k] {
		if e.known && !e.releasing && l.w.now < e.liveUntil && l.lastLoss < e.grantedAt && !slices.Contains(live, e.nonce) {
			l.w.fail("%s lacks lease %d of key %v, live until %v", n.name, e.nonce, k, time.Duration(e.liveUntil))
		}
	}
}

// checkNoLeases fails the run if a node that is up has a live lease. All must have been released.
func (w *world) checkNoLeases() {
	for k := range w.leases.byKey {
		for _, n := range w.nodes {
			if live := n.liveLeases(k); len(live) > 0 {
				w.fail("all leases of key %v were released, but at %s there are %d live: %x", k, n.name, len(live), live)
			}
		}
	}
}

// liveLeases returns the nonces of a key's live leases at this node, or nil if it is down.
func (n *node) liveLeases(k key) []uint64 {
	if !n.up {
		return nil
	}
	return n.store.liveLeases(k, n.local())
}
