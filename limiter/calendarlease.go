package limiter

// A lease belongs to the periods in which it was granted. Its settlement changes only their counts,
// whether the run used more or less than it reserved, and whatever the date is by then.

// leasePeriods are the day and the month of a lease or of one of its meters. Either may be zero.
type leasePeriods [calendarUnits]period

func (c *calendarCounts) periods() (all leasePeriods) {
	for unit := range all {
		all[unit] = c.of[unit].record
	}
	return all
}

// hasPeriods reports whether a calendar window counts the units of l, a reservation.
func (l *Lease) hasPeriods() bool {
	all, _ := l.periods()
	return all != leasePeriods{}
}

// returnToPeriods takes units out of the periods of l, a lease of the key id.
func (s *state) returnToPeriods(id Identity, l *Lease, units uint32) {
	all, _ := l.periods()
	for unit, p := range all {
		if p.end != 0 {
			h := s.history(s.find(id.ofPeriod(calendarUnit(unit), p)))
			h.removeSince(l.Acquired, units)
		}
	}
}

// An excess is what a lease has used of a key or meter beyond what it took.
type excess struct {
	units    uint32
	reserved uint32 // what the lease took
	acquired Instant
}

// countInPeriods counts an excess for the key id in the given periods, whatever the limits. It makes
// missing records even in a full table, and so invalidates record pointers.
func (t *Table) countInPeriods(p *partition, id Identity, all leasePeriods, more excess, now Instant) {
	for unit := range calendarUnits {
		if of := p.periodToSettle(id, unit, all[unit], more, now); of.end != 0 {
			p.countMore(t.recordOf(p, id.ofPeriod(unit, of)), more.units, unit.coarsestTick(), unit.retention(), now)
		}
	}
}

// periodToSettle returns where the excess of a lease of the period own counts, or the zero period for
// nowhere. That is own, unless it has no units. A settlement must not begin a month next to one with
// another renewal day, or bring back one that was reset: either would put off the key's renewal.
//
// A period whose count was set to 0 has no units either, but it goes on. It takes the place of own.
func (s *state) periodToSettle(id Identity, unit calendarUnit, own period, more excess, now Instant) period {
	mark, _ := s.marks.get(id.count(unit), now)
	wasSet := mark.period == own || more.acquired <= mark.at && mark.period.overlaps(own)
	if wasSet {
		own = mark.period
	}
	if own.end == 0 || s.history(s.find(id.ofPeriod(unit, own))).total > 0 {
		return own
	}
	switch _, latest := s.storedPeriods(nil, id, unit, now); {
	case latest.end != own.end && latest.overlaps(own):
		return latest
	case more.reserved > 0 && !wasSet:
		return period{}
	}
	return own
}

// settleInPeriods counts units that l, a lease or reservation of the key or meter id, has used beyond what it
// took. limits has the windows of that key or meter in the current policy, and may be nil.
func (t *Table) settleInPeriods(p *partition, id Identity, l *Lease, limits *Tier, units uint32, now Instant) {
	all, dated := l.periods()
	running := t.periodsNow(p, id, limits, false, now)
	for unit := range calendarUnits {
		if all[unit].end != 0 {
			continue
		}
		mark, _ := p.marks.get(id.count(unit), now)
		if dated && l.Acquired <= mark.at && mark.period.end != 0 && (limits == nil || limits.counts(unit)) {
			all[unit] = mark.period // SetUsage has detached the lease
		} else {
			all[unit] = running[unit] // the lease is older than the window, or the mark is lost
		}
	}
	t.countInPeriods(p, id, all, excess{units, l.Taken.Units, l.Acquired}, now)
}

// periodsNow returns the periods for units that a lease settles without having named any: the current
// ones of limits, which may be nil. dated is what Lease.periods says.
//
// The tier of a lease that isn't dated lacks the key's renewal day, and a wrong one would extend the key's
// month. So its units count only in a period that the key has already begun, or whose count was set.
// Such a lease is older than the calendar window, or was lost in a crash.
func (t *Table) periodsNow(p *partition, id Identity, limits *Tier, dated bool, now Instant) (all leasePeriods) {
	if limits == nil || !limits.hasCalendar {
		return all
	}
	today := t.wallClock(limits.zone).date(now)
	for unit := range calendarUnits {
		mark, _ := p.marks.get(id.count(unit), now)
		switch _, latest := p.storedPeriods(nil, id, unit, now); {
		case !limits.counts(unit):
		case dated:
			all[unit] = p.currentPeriod(id, unit, limits.renewsOn, today, now).record
		case latest.end > today:
			all[unit] = latest
		case mark.period.end > today:
			all[unit] = mark.period
		}
	}
	return all
}
