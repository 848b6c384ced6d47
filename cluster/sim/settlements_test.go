package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// This file records in the ledger what nodes did with metered runs, and checks their meters against it.

// String describes the run for the trace and for failures.
func (r *meteredRun) String() string {
	var reserved costs
	for m := range reserved {
		reserved[m] = len(r.reserved[m])
	}
	return fmt.Sprintf("run %d of key %v (tier %s, reserved %v, used %v)", r.id, r.key, r.tier, reserved, r.used)
}

// checkDenial fails the run if node n had no reason to deny the lease. denied has the meters that
// it says are used up.
func (r *meteredRun) checkDenial(n *node, v decision, denied meterSet, readAt moment) {
	switch {
	case v.full:
		r.checkFull(n, recordsPerKey)
	case denied == meterSet{}:
		r.w.fail("%s denied %v, although no meter did", n.name, r)
	case n.local() < v.permit:
		for m := range meterNames {
			if denied[m] {
				r.w.ledger.checkDenied(n, r.key.meter(m), max(r.costs[m], 1), readAt)
			}
		}
	}
}

// checkFull fails the run if node n reported a full table, but has room for so many more records.
func (m *metering) checkFull(n *node, records int) {
	m.full++
	if keys := n.store.(engine).keys(); keys+records <= m.maxKeys {
		m.w.fail("%s reports a full table with %d of %d keys", n.name, keys, m.maxKeys)
	}
}

// recordGrant records that node n granted the lease, and took the units of the meters in its policy.
func (r *meteredRun) recordGrant(n *node, nonce uint64, readAt moment) {
	w := r.w
	r.lease, r.tierHad = w.leases.recordExtended(r.key, nonce, r.ttl), n.policy.meters
	for m, cost := range r.costs {
		if r.tierHad[m] {
			r.reserved[m] = w.ledger.recordUnits(n, r.key.meter(m), cost, readAt)
		}
	}
	ended := func(o *meteredRun) bool { return w.leases.latestEnd(o.lease).add(20*time.Second) < w.now }
	r.runs[r.key] = append(slices.DeleteFunc(r.runs[r.key], ended), r)
	w.logf("%s grants %v", n.name, r)
}

// confirmGrant records that the client has its lease. It fails the run if a meter is over its limit.
func (r *meteredRun) confirmGrant(n *node, readAt moment) {
	e := r.lease
	e.known, e.liveUntil = true, readAt.add(r.ttl-maxClockDrift)
	e.grantedUncopied = len(n.machine.RegisteredCopies(r.key.p)) == 0
	for m, units := range r.reserved {
		for _, unit := range units {
			r.w.ledger.checkAdmitted(n, unit, r.key.meter(m))
		}
	}
	r.checkMeters(n, "the grant")
}

// checkEnded fails the run if node n says that the lease has ended, although it must be live.
func (r *meteredRun) checkEnded(n *node, v decision) {
	if n.local() < v.permit {
		r.w.leases.checkUnknown(n, r.lease)
	}
}

// noteLive records that a node found the lease live. The run becomes unsure if the lease may have
// come back by an adoption or a merge.
func (r *meteredRun) noteLive() {
	w := r.w
	if w.now >= r.lease.liveUntil || w.leases.lastLoss >= r.lease.grantedAt || w.leases.inexact() {
		r.unsure = true
	}
}

// settlement is one node's answer to a release with costs.
type settlement struct {
	node     *node
	at       moment
	released bool     // this call ended the lease
	counted  bool     // the node says that the costs count, by this call or an earlier one
	excess   []*entry // the units beyond the reservations that must count if the node says so
}

// settleAt has node n settle the run, and checks what that did to its table. It returns nil if n may
// not decide.
func (r *meteredRun) settleAt(n *node, read limiter.Instant, readAt moment) *settlement {
	if until, _ := n.store.permitOf(r.key.p); read >= until {
		return nil
	}
	w, e := r.w, n.store.(engine)
	keys, before, adopted := e.keys(), r.unitsAt(n), e.isAdopted(r.key, r.lease.nonce, read)
	v, counted := e.settleMeters(r.request, r.lease.nonce, r.used, read)
	if !v.decided {
		return nil
	}
	w.logf("%s settles %v: released %v, counted %v", n.name, r, v.ok, counted)
	s := &settlement{node: n, at: w.now, released: v.ok, counted: counted}
	if !v.ok {
		r.checkEnded(n, v)
		if !counted && r.mayBeElsewhere() { // a merge may count it, if another holder has the lease
			for m := range meterNames {
				r.recordUsed(n, m, readAt)
			}
		}
		return s
	}
	r.lease.releaseSeen, r.unsure = true, r.unsure || adopted
	r.noteLive()
	r.settlements = append(r.settlements, s)
	if now := e.keys(); now > max(keys, r.maxKeys) {
		w.fail("the release of %v took %s from %d to %d keys, limit %d", r, n.name, keys, now, r.maxKeys)
	}
	if !counted && r.canCount(n) {
		w.fail("%s did not count the settlement of %v, with %v", n.name, r, n.policy)
	}
	after := r.unitsAt(n)
	// If another holder has settled the run too, its units may be in a batch that n has yet to merge.
	arriveLater := len(r.settlements) > 1 && n.machine.IsMerging()
	for m := range meterNames {
		excess := r.recordUsed(n, m, readAt)
		if !counted || !r.mustCount(n, m) {
			continue
		}
		s.excess = append(s.excess, excess...)
		// A history may drop units beyond its limit.
		if len(excess) > 0 && !arriveLater && after[m] < min(before[m]+len(excess), limit) {
			w.fail("%s says that the settlement of %v counted, but %s went from %d to %d units; it has %v",
				n.name, r, meterNames[m], before[m], after[m], n.policy)
		}
	}
	return s
}

// mayBeElsewhere reports whether a holder that doesn't know the lease may have lost it, or never had it.
func (r *meteredRun) mayBeElsewhere() bool {
	l := &r.w.leases
	return l.inexact() || max(l.lastLoss, l.takenOver[r.key.p]) >= r.lease.grantedAt
}

// unitsAt returns how many units node n counts in each meter of the run's key.
func (r *meteredRun) unitsAt(n *node) (units costs) {
	for m := range units {
		units[m] = n.store.units(r.key.meter(m), n.local())
	}
	return units
}

// canCount reports whether node n has no excuse for not counting the settlement: it names a meter,
// and each one that it names was reserved, or is in n's policy while its table has room.
func (r *meteredRun) canCount(n *node) bool {
	hasRoom, names := n.store.(engine).keys()+len(meterNames) <= r.maxKeys, false
	for m, used := range r.used {
		if used == unnamed {
			continue
		}
		if len(r.reserved[m]) == 0 && !(hasRoom && n.policy.limits(r.tier, m)) {
			return false
		}
		names = true
	}
	return names && !r.unsure
}

// mustCount reports whether meter m is included when node n says that the settlement counted. The
// exception is a meter that has no reservation and that the tier does not limit.
func (r *meteredRun) mustCount(n *node, m int) bool {
	switch {
	case n.policy.limits(r.tier, m):
		return true
	case r.unsure:
		return false
	case len(r.reserved[m]) > 0:
		return true
	}
	return n.policy.tier != r.tier && r.tierHad[m] // a tier that is gone may have limited it
}

// recordUsed records that node n may have settled meter m: the reserved units that the run did not use
// need not count any more. It returns the units that the run used beyond its reservation.
func (r *meteredRun) recordUsed(n *node, m int, readAt moment) (excess []*entry) {
	l, k, used, reserved := &r.w.ledger, r.key.meter(m), r.used[m], r.reserved[m]
	if used == unnamed {
		return nil
	}
	for _, e := range reserved[min(used, len(reserved)):] {
		e.returned = true
	}
	if r.unsure { // without the reservation, all that was used counts on top of it
		l.recordForced(n, k, min(used, len(reserved)), readAt)
	}
	return l.recordForced(n, k, used-len(reserved), readAt)
}

// confirmSettlement records that the client has node n's answer. From now on a settlement that is
// reported as counted must count exactly, at every later holder too.
func (r *meteredRun) confirmSettlement(n *node, answer *settlement) {
	w, s := r.w, r.settlementBehind(answer)
	if s == nil {
		return
	}
	if answer.counted && !s.counted {
		w.fail("%s says that the settlement of %v counted, but it did not when the lease ended", n.name, r)
	}
	uncopied := len(n.machine.RegisteredCopies(r.key.p)) == 0
	r.lease.releasedAt, r.lease.releasedUncopied = w.now, uncopied
	if answer.counted {
		r.counted++
		for _, e := range s.excess {
			e.answered = true
		}
		for _, e := range slices.Concat(r.reserved[:]...) {
			if e.returned && !r.unsure {
				e.freedAt, e.returnUncopied = w.now, uncopied
			}
		}
	}
	r.checkMeters(n, "the settlement")
}

// settlementBehind returns the settlement that an answer reports: the answer itself or, if it is to a
// retry, the earlier one that ended the lease. It returns nil if there is none, or if a failure since
// then leaves it unclear when that one reached the present holder.
func (r *meteredRun) settlementBehind(answer *settlement) *settlement {
	switch {
	case answer.released:
		return answer
	case len(r.settlements) != 1 || r.w.leases.inexact():
		return nil
	}
	s := r.settlements[0]
	if s.node != answer.node || s.at <= r.w.leases.takenOver[r.key.p] {
		return nil
	}
	return s
}

// checkMeters compares the meters of the run's key at node n with the ledger, if n may decide.
func (r *meteredRun) checkMeters(n *node, after string) {
	if !n.mayDecide(int(r.key.p)) {
		return
	}
	for m, name := range meterNames {
		k := r.key.meter(m)
		units, reserved := n.store.(engine).inspectMeter(k, n.local())
		if least, most := r.w.ledger.bounds(k); units < least || units > most {
			r.w.fail("after %s of %v, %s counts %d %s, not %d to %d; it has %v", after, r, n.name, units, name, least, most, n.policy)
		}
		if most := r.mayBeReserved(r.key, m); reserved > most && !r.w.leases.inexact() {
			r.w.fail("after %s of %v, %d %s stay reserved at %s, but live leases have at most %d; it has %v",
				after, r, reserved, name, n.name, most, n.policy)
		}
	}
}

// mayBeReserved returns how many units of a key's meter belong to leases that may be live.
func (m *metering) mayBeReserved(k key, meter int) (units int) {
	w := m.w
	for _, r := range m.runs[k] {
		if (r.lease.releasedAt == 0 || r.unsure) && w.now < w.leases.latestEnd(r.lease).add(expirySlack) {
			units += len(r.reserved[meter])
		}
	}
	return units
}

// checkNothingReserved fails the run if a node that is up has reserved units. All runs must have ended.
func (m *metering) checkNothingReserved() {
	for _, n := range m.w.nodes {
		if !m.enabled || !n.up {
			continue
		}
		for p := range m.w.partitions {
			for i := range meteredKeys * recordsPerKey {
				k := key{limiter.PartitionID(p), uint8(firstMeteredKey + i)}
				if _, reserved := n.store.(engine).inspectMeter(k, n.local()); reserved > 0 {
					m.w.fail("all runs have ended, but %d units of key %v stay reserved at %s", reserved, k, n.name)
				}
			}
		}
	}
}
