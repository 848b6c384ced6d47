package limiter

import "time"

// This file sums the estimates in a window, for Meter.Reserved and Decision.EarlyRetryAfter. A key or
// meter may have 100,000 reservations and be denied at a high rate, so the units are indexed by the
// time at which they were reserved.

// maxExpiredReservations limits how many expired reservations one call subtracts from Reserved. If
// more expire at once, the rest is included until later calls or a sweep have removed them.
const maxExpiredReservations = 1024

// reservedSince returns the estimated units that were reserved after the given instant and that live
// leases can still give back.
func (s *leaseSet) reservedSince(since, now Instant) uint64 {
	since = max(since, s.resetAt)
	return s.live.reservedSince(since, now) + s.reservations.reservedSince(since, now)
}

func (s *leases) reservedSince(since, now Instant) uint64 {
	if !s.hasEstimates() {
		return 0
	}
	units, seen := s.byAge.unitsAfter(since), 0
	for l := range s.liveAt(beforeAll) {
		if seen++; seen > maxExpiredReservations || s.expiry(l) > now {
			break
		}
		if l.granted.Acquired > since {
			units -= uint64(l.granted.estimatedUnits())
		}
	}
	return units
}

// slowestWindow returns the index of the window that makes a denied cost wait longest. Of several
// it returns the shortest.
func (ev *evaluation) slowestWindow(cost Cost) (slowest int) {
	units, longest := max(uint32(cost), 1), time.Duration(-1)
	for i, w := range ev.tier.windows[:ev.tier.n] {
		if units > w.limit { // the limit is halved for now
			return i
		}
		wait := ev.waitOf(i, units)
		if wait > longest || wait == longest && ev.windowStart(i) > ev.windowStart(slowest) {
			slowest, longest = i, wait
		}
	}
	return slowest
}

// A unitTree maps instants to units, and sums them over a range in logarithmic time. It is a treap
// whose priorities are hashes of the instants. nil is the empty tree.
type unitTree struct {
	at           Instant
	units, total int64 // at this instant, and in the whole subtree
	before       *unitTree
	after        *unitTree
}

// add adds units, which may be negative, at an instant and returns the new root.
func (t *unitTree) add(at Instant, units int64) *unitTree {
	switch {
	case units == 0:
		return t
	case t == nil:
		return &unitTree{at: at, units: units, total: units}
	case at < t.at:
		if t.before = t.before.add(at, units); t.before.outranks(t) {
			root := t.before
			t.before = root.after
			root.after = t.recount()
			t = root
		}
	case at > t.at:
		if t.after = t.after.add(at, units); t.after.outranks(t) {
			root := t.after
			t.after = root.before
			root.before = t.recount()
			t = root
		}
	default:
		if t.units += units; t.units == 0 {
			return t.before.join(t.after)
		}
	}
	return t.recount()
}

// join returns the union of t and later, all of whose instants are after those of t.
func (t *unitTree) join(later *unitTree) *unitTree {
	switch {
	case t == nil:
		return later
	case later.outranks(t):
		later.before = t.join(later.before)
		return later.recount()
	}
	t.after = t.after.join(later)
	return t.recount()
}

// outranks reports whether t belongs above other.
func (t *unitTree) outranks(other *unitTree) bool { return t != nil && t.priority() > other.priority() }

func (t *unitTree) priority() uint64 {
	const odd = 0x9e3779b97f4a7c15
	n := uint64(t.at) * odd
	n = (n ^ n>>32) * odd
	return (n ^ n>>32) * odd
}

func (t *unitTree) recount() *unitTree {
	t.total = t.before.sum() + t.units + t.after.sum()
	return t
}

func (t *unitTree) sum() int64 {
	if t == nil {
		return 0
	}
	return t.total
}

// unitsAfter returns the sum of the units after an instant.
func (t *unitTree) unitsAfter(at Instant) (units uint64) {
	for t != nil {
		if t.at > at {
			units += uint64(t.units + t.after.sum())
			t = t.before
		} else {
			t = t.after
		}
	}
	return units
}
