package sim

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// reservation is a job of a client that takes some units first, and often says later what it has really cost. Only nodes
// with an engine know reservations.
type reservation struct {
	w     *world
	key   key
	id    uint64
	ttl   time.Duration
	units []*entry // that it took
	nonce uint64
	cost  int
	tries int  // to settle it
	done  bool // the client knows what became of it
}

// maxReserved is how many units a reservation takes at most.
const maxReserved = 6

// scheduleReservations lets clients reserve units until the moment until: on average one in every so much time, for so
// many keys of each partition.
func (w *world) scheduleReservations(every time.Duration, keys int, until moment) {
	if !w.engine {
		return
	}
	var begin func()
	scheduleNext := func() { w.schedule(w.now.add(w.between(0, 2*every)), begin) }
	begin = func() {
		if w.now > until {
			return
		}
		w.leases.lastID++
		r := &reservation{
			w: w, key: key{limiter.PartitionID(w.rand.IntN(w.partitions)), uint8(w.rand.IntN(keys))}, id: w.leases.lastID,
			ttl: w.between(limiter.MinTTL, maxTTL),
		}
		r.reserve(1 + w.rand.IntN(maxReserved)).send()
		scheduleNext()
	}
	scheduleNext()
}

// reserve returns a call that takes units. Once the client knows that it has them, it mostly settles them within some
// time, which may be longer than they are reserved.
func (r *reservation) reserve(units int) *call {
	w, c := r.w, new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, readAt moment) bool {
		v := n.store.(engine).reserve(r.key, r.id, r.id, units, r.ttl, read)
		switch {
		case !v.decided:
			return false
		case v.full:
			w.meters.checkFull(n, 1)
		case !v.ok && n.local() < v.permit:
			w.ledger.checkDenied(n, r.key, units, readAt)
		}
		if !v.ok {
			return true
		}
		r.nonce, r.cost = v.nonce, w.rand.IntN(units+1)
		if w.chance(0.2) {
			r.cost = units + w.rand.IntN(2*maxReserved)
		}
		r.units = w.ledger.recordUnits(n, r.key, units, readAt)
		c.whenReplicated(n, func(safe bool) {
			if !safe {
				return
			}
			for _, e := range r.units {
				w.ledger.checkAdmitted(n, e, r.key)
			}
			if w.chance(0.8) { // the others are abandoned
				w.schedule(w.now.add(w.between(0, r.ttl+r.ttl/4)), r.settle)
			}
		})
		return true
	}
	return c
}

// settle says what the reservation has cost, again and again until that is confirmed, up to five times.
func (r *reservation) settle() {
	if r.done || r.tries == 5 {
		return
	}
	r.tries++
	w, c := r.w, new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, _ moment) bool {
		v, settled := n.store.(engine).settle(r.key, r.id, r.nonce, r.cost, read)
		if !v.decided {
			return false
		}
		var more []*entry
		switch {
		case v.ok && settled:
			more = r.recordCost(n)
		case !settled && (w.leases.inexact() || w.leases.lastLoss >= r.units[0].at):
			// A merge may count it, if another holder or a late disk has the lease.
			w.logf("%s may keep the cost %d of %d units of %v for a merge", n.name, r.cost, len(r.units), r.key)
			r.recordCost(n)
		}
		c.whenReplicated(n, func(safe bool) {
			if !safe || r.done {
				return
			}
			r.done = true
			if !settled {
				return
			}
			w.ledger.settled++
			for _, e := range more {
				e.answered = true
			}
			for _, e := range r.units {
				if e.returned {
					e.freedAt, e.returnUncopied = w.now, len(n.machine.RegisteredCopies(r.key.p)) == 0
				}
			}
		})
		return true
	}
	c.send()
	w.schedule(w.now.add(300*time.Millisecond), r.settle)
}

// recordCost records that a node has returned what the reservation did not need, or counted what it had too little, which
// it returns.
func (r *reservation) recordCost(n *node) (more []*entry) {
	l := &r.w.ledger
	for i := r.cost; i < len(r.units); i++ {
		r.units[i].returned = true
	}
	for range r.cost - len(r.units) {
		l.lastUID++
		e := l.recordAdmitted(n, r.key, l.lastUID, r.w.now)
		e.forced = true
		more = append(more, e)
	}
	return more
}
