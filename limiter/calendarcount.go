package limiter

import (
	"math"
	"slices"
	"time"
)

// This file decides by calendar windows. calendarrecord.go stores their counts.
//
// The current period of a key follows from the wall clock, the renewal day, and the latest period in
// which the key has units:
//
//	the latest period                     the current period
//	none, or ended before the clock's     the clock's, with no units
//	overlaps the clock's, or follows it   that one, until the first renewal day at or after its end
//
// So a clock that is behind stays in the period that another has begun, and a new renewal day extends
// the running period. Neither starts a second one. The extension isn't stored: a new renewal day reaches
// nodes and gateways one by one, and each switch between the old and the new day would extend it again.
//
// Two sides of a split may have begun different periods. All that overlap the latest one count with it.
//
// Tiers have no part in this: all windows of a key with the same unit share one count.

// A periodCount is the state of a key's current day or month.
type periodCount struct {
	period
	record   period // names the record that takes new units: see longestSpan
	renewal  Date   // when the allowance returns: the end, or later if the renewal day has changed
	used     uint32
	recorded bool // that record exists
}

// calendarCounts has the current periods of a key. It is zero for a unit that the tier doesn't have.
type calendarCounts struct {
	clock wallClock
	of    [calendarUnits]periodCount
}

// A storedPeriod is what a period record has.
type storedPeriod struct {
	period
	used  uint32
	isOld bool // its oldest hit is older than longestSpan
}

// storedPeriods appends the periods of the key id that have this unit and a record. It also returns the
// latest one that has units, or the zero period.
func (s *state) storedPeriods(all []storedPeriod, id Identity, unit calendarUnit, now Instant) (_ []storedPeriod, latest period) {
	s.records.eachOfFamily(id, func(r *record) {
		u, p := r.id.period()
		if u != unit || !r.id.isOtherKind(id) {
			return
		}
		h := s.history(r)
		used := h.counted(now)
		all = append(all, storedPeriod{p, used, used > 0 && now.Sub(millis(h.oldest)) > longestSpan})
		if used > 0 && (p.end > latest.end || p.end == latest.end && p.start < latest.start) {
			latest = p
		}
	})
	return all, latest
}

// currentPeriod returns the state of the day or month in which the key id counts on the date today.
func (s *state) currentPeriod(id Identity, unit calendarUnit, renewsOn uint8, today Date, now Instant) periodCount {
	var room [4]storedPeriod
	stored, latest := s.storedPeriods(room[:0], id, unit, now)
	c := periodCount{period: periodAt(today, unit, renewsOn)}
	if c.renewal = c.end; latest.end > c.renewal {
		c.renewal = periodAt(min(latest.end-1, lastDate), unit, renewsOn).end
	}
	if latest.end > c.start {
		c.period = latest
	}
	for c.record = c.period; slices.ContainsFunc(stored, func(p storedPeriod) bool { return p.period == c.record && p.isOld }); {
		c.record.start++
	}
	var used uint64
	for _, p := range stored {
		if p.end > c.start {
			used += uint64(p.used)
		}
		c.recorded = c.recorded || p.period == c.record
	}
	c.used = uint32(min(used, maxTotal))
	return c
}

// readPeriods reads the current periods of the key id, if the tier has calendar windows or a fixed one.
// Call it before applyDoubts and measure.
func (ev *evaluation) readPeriods(t *Table, s *state, id Identity) {
	ev.state = s
	if !ev.tier.hasCalendar && ev.tier.fixedPer == 0 {
		return
	}
	ev.calendar.clock = t.wallClock(ev.tier.zone)
	if ev.tier.fixedPer > 0 {
		ev.fixed = ev.calendar.clock.fixedPeriodAt(ev.now, ev.tier.fixedPer)
	}
	if !ev.tier.hasCalendar {
		return
	}
	today := ev.calendar.clock.date(ev.now)
	for unit := range calendarUnits {
		if ev.tier.counts(unit) {
			ev.calendar.of[unit] = s.currentPeriod(id, unit, ev.tier.renewsOn, today, ev.now)
		}
	}
}

// measureCalendar sets the usage of the calendar windows.
func (ev *evaluation) measureCalendar() {
	for i, w := range ev.tier.windows[:ev.tier.n] {
		if w.isCalendar() {
			ev.usage[i] = windowUsage{used: ev.calendar.of[w.unit].used}
		}
	}
}

// untilEnd returns how long the current day or month still lasts.
func (ev *evaluation) untilEnd(unit calendarUnit) time.Duration {
	return ev.calendar.clock.until(ev.calendar.of[unit].renewal, ev.now)
}

// windowStart returns the instant after which window i counts units. For a calendar window it errs on the
// early side, because a clock that was ahead may have begun the period.
func (ev *evaluation) windowStart(i int) Instant {
	w := ev.tier.windows[i]
	switch w.kind {
	case slidingWindow:
		return ev.now - millis(w.per)
	case bucketWindow:
		return max(millis(ev.usage[i].oldest-1), ev.now-millis(ev.tier.bucket.refundWindow))
	case fixedWindow:
		return ev.fixed.start - 1
	}
	return min(ev.calendar.clock.instant(ev.calendar.of[w.unit].start), ev.now).Add(-clockSlack)
}

// reach returns how far back from now the tier's windows count units.
func (ev *evaluation) reach() time.Duration {
	reach := time.Duration(millis(ev.tier.reach))
	if ev.tier.fixedPer > 0 {
		reach = ev.now.Sub(ev.fixed.start) + 1
	}
	for _, c := range ev.calendar.of {
		if c.end != 0 {
			reach = max(reach, ev.now.Sub(ev.calendar.clock.instant(c.start))+1)
		}
	}
	return reach
}

// forgetsAt returns when no window of the tier counts what was admitted at the given instant any more.
func (ev *evaluation) forgetsAt(admitted Instant) Instant {
	at := admitted + millis(ev.tier.reach)
	if ev.tier.fixedPer > 0 && ev.fixed.start <= admitted {
		at = max(at, ev.fixed.end)
	}
	for _, c := range ev.calendar.of {
		if c.end != 0 && ev.calendar.clock.instant(c.start) <= admitted {
			at = max(at, ev.calendar.clock.instant(c.renewal))
		}
	}
	return at
}

// setReset sets d.Reset, and d.ResetDate or d.ResetAt if a current period ends then. If a fixed window
// and a calendar window both do, the one with fewer units left counts.
func (ev *evaluation) setReset(d *Decision, wait time.Duration) {
	d.SetReset(wait)
	if !ev.tier.hasCalendar && ev.tier.fixedPer == 0 {
		return
	}
	least := uint32(math.MaxUint32)
	for i, w := range ev.tier.windows[:ev.tier.n] {
		remaining := ev.usage[i].remaining(w)
		switch {
		case w.kind == fixedWindow && remaining < least && wait == ev.fixed.remainder(ev.now):
			least, d.ResetDate, d.ResetAt = remaining, 0, ev.calendar.clock.fixedBoundary(ev.fixed)
			d.FixedReset = !d.ResetAt.IsZero()
		case w.kind == calendarWindow && remaining <= least && wait == ev.untilEnd(w.unit):
			least = remaining
			d.SetReset(wait)
			ev.calendar.clock.markReset(d, ev.calendar.of[w.unit].renewal)
		}
	}
}

// insertPeriods makes the missing records of the current periods, and returns false if the table has no
// room. It finds the record of ev again.
func (t *Table) insertPeriods(p *partition, ev *evaluation, id Identity) bool {
	if !ev.tier.hasCalendar {
		return true
	}
	for unit := range calendarUnits {
		c := &ev.calendar.of[unit]
		if c.end == 0 || c.recorded {
			continue
		}
		if t.insertRecord(p, ev, id.ofPeriod(unit, c.record)) == nil {
			return false
		}
		ev.h.record = p.find(id)
	}
	return true
}

// admitToPeriods counts units in the current periods, whose records must exist.
func (p *partition) admitToPeriods(id Identity, ev *evaluation, units uint32) {
	for unit := range calendarUnits {
		if c := &ev.calendar.of[unit]; c.end != 0 {
			c.used += units
			p.countMore(p.find(id.ofPeriod(unit, c.record)), units, ev.tier.calendarTick[unit], unit.retention(), ev.now)
		}
	}
}
