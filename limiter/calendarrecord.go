package limiter

import "time"

// This file stores the counts of calendar windows. calendarcount.go decides by them.
//
// The units of a period are an ordinary history in a record of their own, a period record. Its identity
// is that of the key or meter with the period's dates in it. So copies, files and merges keep periods
// apart without knowing about them, and no clock can move a unit from one period to another. The ticks
// of the history matter only to merges and settlements: a window counts all of its units.
//
// A key's record and its period records are a family. They have the same hash, so they are neighbours
// in the table, and one search finds them all.
//
// Invariants:
//   - A period record is marked by its retention, which no sliding window has.
//   - Its history spans about MaxPer at most, and so does its retention, which is all that format 1
//     allows.
//   - It has no leases. A lease names its periods, and returns units to them wherever it ends.
//   - It is never trimmed to a limit, as operators and customers see its total.

// The retentions of period records in milliseconds.
const (
	dayRetention   = int64(3*oneDay/time.Millisecond) - 1
	monthRetention = int64(MaxPer/time.Millisecond) - 1
)

// monthLifetime is how long the record of a month lives after its last hit. Its hits don't expire one by
// one. A change of the renewal day can make a month last for 61 days.
const monthLifetime = 63 * oneDay

// longestSpan is for how long after its oldest hit the record of a month takes new requests. The rest of
// the month goes to a record whose period starts a day later, which overlaps it and so counts with it.
const longestSpan = 29 * oneDay

// periodUnits is how many units a period record keeps at least: the largest limit, after all returns.
const periodUnits = MaxLimit + maxReturnable

func isPeriodRetention(ms int64) bool { return ms == dayRetention || ms == monthRetention }

func (u calendarUnit) retention() int64 {
	if u == days {
		return dayRetention
	}
	return monthRetention
}

// coarsestTick returns the ticks of a window of this unit with a large limit, in milliseconds.
func (u calendarUnit) coarsestTick() int64 {
	if u == days {
		return oneDay.Milliseconds() / 1000
	}
	return MaxPer.Milliseconds() / 1000
}

// The low bits of a period record's Identity.hi have its end, start and unit. The next bit is the
// opposite of that in its key's identity. That leaves 94 bits to tell families apart.
const (
	unitShift  = 32
	periodFlag = 1 << 33
	familyMask = 1<<64 - 2*periodFlag
)

// ofPeriod returns the identity of a period record of the key or meter id.
func (id Identity) ofPeriod(unit calendarUnit, p period) Identity {
	id.hi = (id.hi^periodFlag)&^(periodFlag-1) | uint64(unit)<<unitShift | uint64(p.start)<<16 | uint64(p.end)
	return id
}

// period reverses ofPeriod.
func (id Identity) period() (calendarUnit, period) {
	return calendarUnit(id.hi >> unitShift & 1), period{Date(id.hi >> 16), Date(id.hi)}
}

// family returns what the identities of a key and of its period records have in common.
func (id Identity) family() Identity { return Identity{id.hi & familyMask, id.lo} }

// isOtherKind reports whether one of two members of a family is a period record, and the other is not.
func (id Identity) isOtherKind(other Identity) bool { return (id.hi^other.hi)&periodFlag != 0 }

// eachOfFamily calls f for all records of the family of id. f must not insert or remove records.
func (t *recordTable) eachOfFamily(id Identity, f func(*record)) {
	if t.n == 0 {
		return
	}
	for i, slots := t.homeOf(id), t.slots(); i < slots; i++ {
		r := t.at(i)
		if !r.occupied() || r.id.lo > id.lo {
			return
		}
		if r.id.family() == id.family() {
			f(r)
		}
	}
}

// periodRecords returns the identities of the period records of the key or meter id.
func (s *state) periodRecords(id Identity) (ids []Identity) {
	s.records.eachOfFamily(id, func(r *record) {
		if r.id.isOtherKind(id) {
			ids = append(ids, r.id)
		}
	})
	return ids
}

// knowsFamily reports whether a record of the family of id has hits or leases.
func (s *state) knowsFamily(id Identity) (known bool) {
	s.records.eachOfFamily(id, func(r *record) { known = known || !r.isEmpty() || r.leaseSet() != 0 })
	return known
}

// leasesOf returns the leases that may return units to r, or nil. Those of a period record are its key's.
func (s *state) leasesOf(r *record) *leaseSet {
	set := s.sets.get(r)
	if !isPeriodRetention(int64(r.retention)) {
		return set
	}
	s.records.eachOfFamily(r.id, func(other *record) {
		if other.id.isOtherKind(r.id) {
			set = s.sets.get(other)
		}
	})
	return set
}

// isSuperseded reports whether the period record r can never count again, because a later period has
// units that no lease can return.
func (s *state) isSuperseded(r *record) (superseded bool) {
	unit, own := r.id.period()
	s.records.eachOfFamily(r.id, func(other *record) {
		if u, p := other.id.period(); other.id.isOtherKind(r.id) || u != unit || p.start < own.end {
			return
		}
		var returnable uint64
		if set := s.leasesOf(r); set != nil {
			returnable = set.returnable()
		}
		superseded = superseded || uint64(s.history(other).total) > returnable
	})
	return superseded
}

// counted returns the units of h that haven't expired at now.
func (h *history) counted(now Instant) uint32 {
	switch {
	case int64(h.retention) != monthRetention:
		return h.usage(int64(h.retention), now).used
	case monthHasExpired(h.lastHit, now):
		return 0
	}
	return h.total
}

func monthHasExpired(lastHit, now Instant) bool { return now.Sub(lastHit) >= monthLifetime }

// foldBefore prepares the history of a month for a hit at the given instant: see timeline.fold.
func (h *history) foldBefore(at Instant) {
	if h.total == 0 || at.floorMillis()-h.oldest <= monthRetention {
		return
	}
	var hits timeline
	h.copyTo(&hits, 0)
	hits.fold(at.floorMillis())
	h.rebuild(&hits)
}

// fold moves the oldest units of a month to a later tick if they are more than the retention before the
// tick newest, and half a day further. It is a last resort, after a merge or a very long run, as decisions
// go on in another record before that: see longestSpan. A late disk can miscount units that were moved.
func (p *timeline) fold(newest int64) {
	if len(p.entries) == 0 || newest-p.entries[0].tick <= monthRetention {
		return
	}
	to := newest - monthRetention + oneDay.Milliseconds()/2
	var units uint64
	for len(p.entries) > 0 && p.entries[0].tick <= to {
		units, p.entries = units+uint64(p.entries[0].units), p.entries[1:]
	}
	if len(p.entries) == 0 {
		p.lastHit = millis(to)
	}
	p.entries = append([]entry{{to, uint32(min(units, MaxLimit))}}, p.entries...)
	p.clampLastHit()
}

// expireMonth is dropExpired for the timeline of a month.
func (p *timeline) expireMonth(now Instant) {
	if len(p.entries) == 0 || monthHasExpired(p.lastHit, now) {
		p.entries = nil
		return
	}
	p.fold(p.lastHit.floorMillis())
}
