package limiter

import (
	"cmp"
	"slices"
)

// This file makes the reservations of two states comparable, before mergeoverlap.go keeps the higher count.

// applyRefunds ends the leases of id's family in s that were settled in the state settled, and returns
// their units.
func (s *state) applyRefunds(id Identity, settled *state, now Instant) {
	s.records.eachOfFamily(id, func(r *record) {
		leases, ended := s.sets.get(r), settled.sets.get(settled.find(r.id))
		if leases == nil || ended == nil {
			return
		}
		for _, dead := range ended.tombstones.all {
			if _, l := leases.leaseNamed(dead.run, dead.nonce); l != nil && dead.returned > 0 {
				s.endLease(r, dead, now)
			}
		}
	})
}

// takeRefunds ends the partition's leases that were settled in other, and returns their units. The leases
// that Merge gets leave out what a state has from a disk.
func (p *partition) takeRefunds(other *state, now Instant) {
	for _, k := range other.appendLeases(nil) {
		set := p.sets.get(p.find(k.id))
		for i := 0; set != nil && i < len(k.set.tombstones.all); i++ {
			dead := k.set.tombstones.all[i]
			if _, l := set.leaseNamed(dead.run, dead.nonce); l != nil && dead.returned > 0 && set.acceptsTombstone(&dead, p.epoch) {
				dead.read = false
				p.recordEnd(k.id, dead, now)
			}
		}
	}
}

// returnAllReserved ends the leases that were live when s was stored, and returns all units that they may.
func (s *state) returnAllReserved(now Instant) {
	for _, k := range s.appendLeases(nil) {
		var ended []tombstone // ending a lease moves the others
		for _, list := range k.set.lists() {
			for l := range list.liveAt(s.sections.End()) {
				dead := l.granted.tombstone()
				dead.returned = l.granted.returnable()
				ended = append(ended, dead)
			}
		}
		for _, dead := range ended {
			s.endLease(s.find(k.id), dead, now)
		}
	}
}

// reservedWithout returns the units that the partition's leases may still return to the record id, and that
// other is known to lack.
func (p *partition) reservedWithout(other *state, id Identity, now Instant) *timeline {
	var entries []entry
	p.records.eachOfFamily(id, func(r *record) {
		set := p.sets.get(r)
		if set == nil {
			return
		}
		for _, list := range set.lists() {
			for l := range list.liveAt(now) {
				if l := &l.granted; l.returnable() > 0 && l.Acquired > set.resetAt && l.countsIn(r.id, id) && p.isUnknownTo(other, r.id, l) {
					entries = append(entries, entry{l.Acquired.ceilMillis(), l.returnable()})
				}
			}
		}
	})
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.tick, b.tick) })
	reserved := new(timeline)
	for _, e := range entries {
		reserved.add(e)
		reserved.lastHit = millis(e.tick)
	}
	return reserved
}

// countsIn reports whether l, a lease of the given key, has its units in the record id.
func (l *Lease) countsIn(key, id Identity) bool {
	all, _ := l.periods()
	unit, _ := id.period()
	return id == key || all[unit].end != 0 && id == key.ofPeriod(unit, all[unit])
}

// isUnknownTo reports whether other lacks the units of l, a lease of the key id in the partition. A state
// forgets a lease that has expired there, so that alone proves nothing.
func (p *partition) isUnknownTo(other *state, id Identity, l *Lease) bool {
	if set := other.sets.get(other.find(id)); set != nil {
		if dead := set.tombstones.find(l.Run, l.Nonce); dead != nil {
			return dead.returned == l.returnable()
		}
		_, live := set.leaseNamed(l.Run, l.Nonce)
		if _, _, ended := set.findEnded(l.Run, l.Nonce); ended || live != nil {
			return false
		}
	}
	if n := len(other.sections); n > 0 && !other.sections[n-1].isOpen() && l.Acquired > other.sections.End() {
		return true
	}
	return p.epoch != 0 && epochOf(l.Nonce) == p.epoch
}
