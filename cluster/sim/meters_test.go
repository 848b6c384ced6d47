package sim

import (
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/limiter"
)

// metering is the part of a world that concerns meters: the policy, the size of the tables, and the
// clients that reserve and settle meters.
type metering struct {
	dice // separate from the world's, so that a seed's faults are scheduled the same without meters
	w    *world

	enabled  bool
	maxKeys  int    // of every node's table
	deployed policy // the latest; nodes may still have an earlier one

	runs    map[key][]*meteredRun // that a node has granted, and that may still be live
	counted int                   // settlements that clients know to have counted
	full    int                   // calls that were denied because a table was full
}

// Keys that use meters are numbered from firstMeteredKey on, and each is followed by its meters. So
// the ledger can treat a meter as one more key.
const (
	firstMeteredKey = 128
	meteredKeys     = 4 // in each partition
	recordsPerKey   = 1 + len(meterNames)
)

// meter returns the key under which the ledger and the stores count meter m of k.
func (k key) meter(m int) key { return key{k.p, k.n + 1 + uint8(m)} }

// asMeter is the inverse of meter. ok is false if k is not a meter.
func (k key) asMeter() (owner key, m int, ok bool) {
	offset := (int(k.n) - firstMeteredKey) % recordsPerKey
	if offset <= 0 {
		return key{}, 0, false
	}
	return key{k.p, k.n - uint8(offset)}, offset - 1, true
}

// costs has the units of each meter in a call, or unnamed.
type costs [len(meterNames)]int

// unnamed is the cost of a meter that a call leaves out.
const unnamed = -1

// init prepares a world without meters, whose tables have room for every key.
func (m *metering) init(w *world) { m.w, m.maxKeys, m.deployed = w, 1000, policies[0] }

// enable turns meters on, and in a third of the seeds makes the tables too small for all keys. It
// must be called before any node starts.
func (m *metering) enable(seed uint64) {
	m.enabled, m.rand = true, rand.New(rand.NewPCG(seed, 0x3e7e25))
	m.runs = make(map[key][]*meteredRun)
	if m.chance(1.0 / 3) {
		m.maxKeys = m.w.partitions * (checkedKeys + 2 + m.rand.IntN(6))
	}
}

// schedule lets clients begin metered runs, and the policy change, until the given moment. All runs
// end by then.
func (m *metering) schedule(until moment) {
	if !m.enabled {
		return
	}
	if m.chance(0.8) {
		m.schedulePolicyChanges(m.deployed, until)
	}
	m.scheduleRuns(m.between(60*time.Millisecond, 250*time.Millisecond), until)
}

// scheduleRuns begins runs, on average one in every interval.
func (m *metering) scheduleRuns(interval time.Duration, until moment) {
	w := m.w
	w.schedule(w.now.add(m.between(0, 2*interval)), func() {
		if w.now > until {
			return
		}
		m.newRun(until).acquire()
		m.scheduleRuns(interval, until)
	})
}

// meteredRun is a client's job that reserves meters, renews its lease, and settles what it used.
type meteredRun struct {
	*metering
	request
	used     costs
	workDone moment

	lease    *lease                    // nil until a node has granted it
	reserved [len(meterNames)][]*entry // the units that this node took
	// unsure says that the lease may have lost its reservations, or may be unable to return them, for
	// a reason that docs/cluster.md allows: see noteHolder.
	unsure bool
	// tierHad has the meters that the tier had when the lease was granted.
	tierHad meterSet

	tries       int           // to settle
	settlements []*settlement // each time that a node ended the lease; more than one after a failure
	done        bool          // the client has an answer to its settlement
}

// request is what a client asks for when it acquires a lease with meters.
type request struct {
	key    key
	id     uint64 // of the run; also the serial number of its lease
	tier   string
	ttl    time.Duration
	noSlot bool
	costs  costs
}

// newRun returns a run that has not begun, and ends by the given moment. Its tier comes from the
// policy of any node, as the node that a client calls chooses the tier.
func (m *metering) newRun(until moment) *meteredRun {
	w := m.w
	w.leases.lastID++
	r := &meteredRun{
		metering: m, used: m.anyCosts(2 * maxReserved),
		key:   key{limiter.PartitionID(m.rand.IntN(w.partitions)), uint8(firstMeteredKey + recordsPerKey*m.rand.IntN(meteredKeys))},
		id:    w.leases.lastID,
		tier:  w.nodes[m.rand.IntN(len(w.nodes))].policy.tier,
		ttl:   m.between(limiter.MinTTL, maxTTL),
		costs: m.anyCosts(maxReserved),
	}
	r.noSlot = r.costs[0] != unnamed && m.chance(0.5)
	longest := time.Second // so that the reserved units are still in their window at the end
	if m.chance(0.5) {
		longest = 5 * time.Second // so that the run depends on its renewals
	}
	r.workDone = min(w.now.add(m.between(0, longest)), until)
	return r
}

// anyCosts returns random costs from 0 to most, and leaves some meters out.
func (m *metering) anyCosts(most int) (c costs) {
	for i := range c {
		c[i] = m.rand.IntN(most + 1)
		if m.chance(0.25) {
			c[i] = unnamed
		}
	}
	return c
}

// acquire asks for the lease once. If the client gets it, the run goes on.
func (r *meteredRun) acquire() {
	w, c := r.w, new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, readAt moment) bool {
		if n.policy.tier != r.tier {
			return n.mayDecide(int(r.key.p)) // a holder that lacks the tier fails the call
		}
		v, denied := n.store.(engine).acquireMeters(r.request, read)
		if !v.decided {
			return false
		}
		if !v.ok {
			r.checkDenial(n, v, denied, readAt)
			return true
		}
		r.recordGrant(n, v.nonce, readAt)
		c.whenReplicated(n, func(safe bool) {
			if safe {
				r.confirmGrant(n, readAt)
				r.work()
			}
		})
		return true
	}
	w.logf("run %d asks for %v of key %v in tier %s", r.id, r.costs, r.key, r.tier)
	c.send()
}

// work renews the lease until the work is done, and then settles it. A few clients go away instead.
func (r *meteredRun) work() {
	w := r.w
	if next := w.now.add(r.ttl / 3); next < r.workDone {
		w.schedule(next, func() {
			r.renew()
			r.work()
		})
	} else if r.chance(0.9) {
		w.schedule(max(w.now, r.workDone), r.settle)
	}
}

// renew sends one renewal.
func (r *meteredRun) renew() {
	w, e, c := r.w, r.lease, new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, readAt moment) bool {
		v := n.store.(engine).renewMeters(r.request, e.nonce, read)
		if !v.decided {
			return false
		}
		if !v.ok {
			r.checkEnded(n, v)
			return true
		}
		r.noteLive()
		w.leases.recordExtended(r.key, e.nonce, r.ttl)
		c.whenReplicated(n, func(safe bool) {
			if safe {
				e.liveUntil = max(e.liveUntil, readAt.add(r.ttl-maxClockDrift))
			}
		})
		return true
	}
	c.send()
}

// settle says what the run has used. It tries up to five times, until it gets an answer.
func (r *meteredRun) settle() {
	if r.done || r.tries == 5 {
		return
	}
	r.tries++
	w, c := r.w, new(r.w.newCall(r.key.p))
	c.decide = func(n *node, read limiter.Instant, readAt moment) bool {
		s := r.settleAt(n, read, readAt)
		if s == nil {
			return false
		}
		c.whenReplicated(n, func(safe bool) {
			if safe && !r.done {
				r.done = true
				r.confirmSettlement(n, s)
			}
		})
		return true
	}
	c.send()
	w.schedule(w.now.add(300*time.Millisecond), r.settle)
}
