package limiter

import (
	"slices"
	"time"
)

// Some of the units that leases have taken are estimates, and most of those come back when the lease
// is settled. Others are a fixed price. This file tells the two apart, and computes
// Decision.EarlyRetryAfter from the estimates.
//
// The mark is only in the holder's memory. If the partition moves, the default applies from then on.

// An amountKind says whether the units of a lease are an estimate.
type amountKind uint8

const (
	unmarkedAmount amountKind = iota // the lease came from another node or from a disk
	fixedAmount
	estimatedAmount
)

func estimatedIf(isEstimate bool) amountKind {
	if isEstimate {
		return estimatedAmount
	}
	return fixedAmount
}

// defaultCostKind returns the kind of a request cost that nobody has marked. A single unit next to
// meters only counts the request itself, as in a call to an AI model.
func defaultCostKind(noSlot bool, units uint32, meters int) amountKind {
	return estimatedIf(noSlot && (units > 1 || meters == 0))
}

// costKind returns the kind of the units that a takes from the tier's windows.
func (a *Acquisition) costKind(units Cost) amountKind {
	if a.Estimates == nil {
		return defaultCostKind(a.NoSlot, uint32(units), len(a.Meters.list()))
	}
	return estimatedIf(slices.Contains(*a.Estimates, QuotaRequests))
}

// meterKind returns the kind of the units that a takes from a meter.
func (a *Acquisition) meterKind(name string) amountKind {
	return estimatedIf(a.Estimates == nil || slices.Contains(*a.Estimates, name))
}

// kind returns the kind of the lease's units, or the default if it is unmarked.
func (l *Lease) kind() amountKind {
	switch {
	case l.amount != unmarkedAmount:
		return l.amount
	case l.isOfMeter():
		return estimatedAmount
	case !l.isListed(): // it stands for a pending check
		return fixedAmount
	}
	return defaultCostKind(l.NoSlot, l.Taken.Units, len(l.meters()))
}

// estimatedUnits returns the units that l can give back if they are an estimate, and otherwise 0.
func (l *Lease) estimatedUnits() uint32 {
	if l.kind() != estimatedAmount {
		return 0
	}
	return l.returnable()
}

// hasEstimates reports whether any lease of s has estimated units. s may be nil.
func (s *leaseSet) hasEstimates() bool {
	return s != nil && (s.live.hasEstimates() || s.reservations.hasEstimates())
}

func (s *leases) hasEstimates() bool { return s != nil && s.byAge != nil }

// suggestEarlyRetry sets EarlyRetryAfter if d is a denial of cost whose wait is due to estimates.
// needed is the least cost that the caller would accept instead. ev must have measured.
func (p *partition) suggestEarlyRetry(ev *evaluation, cost, needed Cost, d *Decision) {
	if d.RetryAfter == 0 {
		return
	}
	set := p.sets.get(ev.h.record)
	if !set.hasEstimates() {
		return
	}
	set.expire(ev.now, p.lostLeases())
	units, wait := max(uint32(cost), 1), time.Millisecond
	for i, w := range ev.tier.windows[:ev.tier.n] {
		if units > w.limit { // the limit is halved for now
			return
		}
		if !set.fitsWithoutEstimates(ev, i, needed) {
			wait = max(wait, ev.waitOf(i, units))
		}
	}
	d.setEarlyRetry(wait)
}

// fitsWithoutEstimates reports whether window i would let cost pass if all estimates came back.
func (s *leaseSet) fitsWithoutEstimates(ev *evaluation, i int, cost Cost) bool {
	needed, limit := uint64(ev.usage[i].used)+uint64(max(cost, 1)), uint64(ev.tier.windows[i].limit)
	return needed <= limit || needed <= limit+s.reservedSince(ev.exactWindowStart(i), ev.now)
}

// exactWindowStart is windowStart without the slack for other nodes' clocks, unless this node's clock
// is still before the period. So a reservation of the last minute of a day doesn't count in the next.
func (ev *evaluation) exactWindowStart(i int) Instant {
	if w := ev.tier.windows[i]; w.isCalendar() {
		if start := ev.calendar.clock.instant(ev.calendar.of[w.unit].start); start <= ev.now {
			return start - 1
		}
	}
	return ev.windowStart(i)
}

// setEarlyRetry sets EarlyRetryAfter to wait if that is shorter than RetryAfter, and otherwise to 0.
func (d *Decision) setEarlyRetry(wait time.Duration) {
	d.EarlyRetryAfter = 0
	if wait < d.RetryAfter {
		d.EarlyRetryAfter = wait
	}
}
