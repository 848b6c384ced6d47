package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// run is a job of a client: it acquires a lease, renews it, and releases it when the work is done.
type run struct {
	w           *world
	key         key
	id          uint64
	ttl         time.Duration
	workDone    moment
	lease       *lease // nil until the client has one
	tries       int    // to acquire it
	until       moment // it does not begin again later
	renewedLate bool   // it was renewed after its release
	repeated    bool   // it began again after its release, or is such a repetition
}

// scheduleRuns lets clients begin runs until the moment until: on average one in every so much time, for so
// many keys of each partition. All runs end by then.
func (w *world) scheduleRuns(every time.Duration, keys int, until moment) {
	w.schedule(w.now.add(w.between(0, 2*every)), func() {
		if w.now > until {
			return
		}
		r := w.newRun(key{limiter.PartitionID(w.rand.IntN(w.partitions)), uint8(w.rand.IntN(keys))})
		r.ttl = w.between(limiter.MinTTL, maxTTL)
		r.until = until
		r.workDone = min(w.now.add(w.between(200*time.Millisecond, 6*time.Second)), until)
		r.acquireLease()
		w.scheduleRuns(every, keys, until)
	})
}

// newRun returns a run that has not begun. The caller sets ttl and workDone.
func (w *world) newRun(k key) *run {
	w.leases.lastID++
	return &run{w: w, key: k, id: w.leases.lastID}
}

// acquireLease asks for a lease, up to three times if there is no answer, and has it renewed once it is
// granted.
func (r *run) acquireLease() {
	r.tries++
	answered := false
	r.acquire(func(ok bool) {
		answered = true
		if ok {
			r.keepRenewing()
		}
	}).send()
	r.w.schedule(r.w.now.add(callTimeout), func() {
		if !answered && r.lease == nil && r.tries < 3 && r.w.now < r.workDone {
			r.acquireLease()
		}
	})
}

// keepRenewing renews the lease again and again, and releases it when the work is done.
func (r *run) keepRenewing() {
	w := r.w
	wait := r.ttl / 4
	if w.hangingClients && w.chance(0.1) { // the client stops, often for longer than its lease lives
		wait = w.between(r.ttl/2, 2*r.ttl)
	}
	w.schedule(w.now.add(wait), func() {
		if w.now >= r.workDone {
			r.releaseLease()
			return
		}
		if w.chance(0.1) {
			r.acquire(func(bool) {}).send() // a retry, which changes nothing
		}
		r.renew(func(bool) {}).send()
		r.keepRenewing()
	})
}

// releaseLease releases the lease, again and again until that is confirmed or the lease has ended. Sometimes
// another renewal follows, from a client that does not know of the release.
func (r *run) releaseLease() {
	w, e := r.w, r.lease
	if e.releasedAt > 0 || w.now > w.leases.latestEnd(e).add(time.Second) {
		return
	}
	r.release(func(bool) {
		if !r.renewedLate && w.chance(0.3) {
			r.renewedLate = true
			w.schedule(w.now.add(w.between(0, r.ttl/2)), func() { r.renew(func(bool) {}).send() })
		}
		if w.repeatedRuns && !r.repeated {
			r.repeated = true
			r.repeat()
		}
	}).send()
	w.schedule(w.now.add(300*time.Millisecond), r.releaseLease)
}

// repeat begins the run again, under the same id, for a short time and often with a shorter lease. It does nothing after
// r.until: the client may have stopped for a while before it released the first lease.
func (r *run) repeat() {
	w := r.w
	if w.now >= r.until {
		return
	}
	next := &run{w: w, key: r.key, id: r.id, ttl: w.between(limiter.MinTTL, maxTTL), repeated: true}
	next.workDone = min(w.now.add(w.between(200*time.Millisecond, 2*time.Second)), r.until)
	next.acquireLease()
}

// acquire returns a call that acquires a lease for the run. onAnswer is called with the answer, if the client
// gets one.
func (r *run) acquire(onAnswer func(granted bool)) *call {
	w, l := r.w, &r.w.leases
	l.lastID++
	serial := l.lastID
	c := new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, readAt moment) bool {
		v := n.store.acquire(r.key, r.id, serial, r.ttl, read)
		if !v.decided {
			return false
		}
		var e *lease
		at, permitted := w.now, n.local() < v.permit
		if permitted {
			l.checkLive(n, r.key, read, readAt)
		}
		switch {
		case v.full:
			w.meters.checkFull(n, 1)
		case !v.ok && permitted:
			l.checkDenied(n, r.key, readAt)
		case !v.ok:
		case serialOf(v.nonce) == serial:
			e = l.recordExtended(r.key, v.nonce, r.ttl)
			if own := r.lease; own != nil && permitted && !own.releasing && at < own.liveUntil && l.lastLoss < own.grantedAt && !l.inexact() {
				w.fail("%s granted run %d of key %v a second lease: %d, while %d is live", n.name, r.id, r.key, v.nonce, own.nonce)
			}
		default:
			e = l.byNonce[v.nonce]
		}
		c.whenReplicated(n, func(safe bool) {
			if safe && e != nil && r.lease == nil {
				r.lease, e.known = e, true
				e.grantedUncopied = len(n.machine.RegisteredCopies(r.key.p)) == 0
				if serialOf(v.nonce) == serial {
					e.liveUntil, e.extendedAt = readAt.add(r.ttl-maxClockDrift), w.now
				}
				l.checkGranted(e)
			}
			if safe {
				onAnswer(v.ok)
				n.suffer(w.faults.next(w))
			}
		})
		return true
	}
	return c
}

// maxClockDrift is how far two clocks may drift apart while a lease lives.
const maxClockDrift = time.Millisecond

// renew returns a call that renews the run's lease, which must not be nil. onAnswer is called with the
// answer, if the client gets one: false means that the lease has ended.
func (r *run) renew(onAnswer func(ok bool)) *call {
	l, e := &r.w.leases, r.lease
	c := new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, readAt moment) bool {
		knew := e.releaseSeen && slices.Contains(n.store.liveLeases(r.key, read), e.nonce)
		v := n.store.renew(r.key, r.id, e.nonce, r.ttl, read)
		if !v.decided {
			return false
		}
		if v.ok {
			l.checkRenewedAfterEnd(n, e, readAt)
			l.recordExtended(r.key, e.nonce, r.ttl)
			// A former holder that does not know of the release renews in vain: its answer is not sent, and the
			// release stands.
			if permitted := n.local() < v.permit; e.releaseSeen && (permitted || !knew) {
				l.checkRenewedAfterRelease(n, e, permitted)
			}
		} else if n.local() < v.permit {
			l.checkUnknown(n, e)
		}
		c.whenReplicated(n, func(safe bool) {
			if safe && v.ok {
				l.renewed++
				e.liveUntil, e.extendedAt = max(e.liveUntil, readAt.add(r.ttl-maxClockDrift)), r.w.now
			}
			if safe {
				onAnswer(v.ok)
			}
		})
		return true
	}
	return c
}

// release returns a call that releases the run's lease, which must not be nil. onAnswer is called with the
// answer, if the client gets one: false means that the lease had ended before.
func (r *run) release(onAnswer func(ok bool)) *call {
	w, l, e := r.w, &r.w.leases, r.lease
	e.releasing = true
	c := new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, _ moment) bool {
		v := n.store.release(r.key, r.id, e.nonce, read)
		if !v.decided {
			return false
		}
		if !v.ok && n.local() < v.permit {
			l.checkUnknown(n, e)
		}
		e.releaseSeen = true
		c.whenReplicated(n, func(safe bool) {
			if safe && e.releaseSeen && e.releasedAt == 0 {
				l.released++
				e.releasedAt, e.releaseUnsure = w.now, !v.ok && l.lastLoss >= e.grantedAt
				e.releasedUncopied = len(n.machine.RegisteredCopies(r.key.p)) == 0
			}
			if safe {
				onAnswer(v.ok)
			}
		})
		return true
	}
	return c
}
