package limiter

// A UsageQuery asks for the usage of a key and of all meters of its tier.
type UsageQuery struct {
	Key  Key
	Tier *Tier
	// StoredRenewalDay says that the key's renewal day is not known. The day on which its latest stored
	// month ends is then used in place of the tier's.
	StoredRenewalDay bool
}

// KeyUsage is the response to a [UsageQuery].
type KeyUsage struct {
	Windows   []WindowState
	Meters    [][]WindowState // in the order of Tier.Meters
	Runs      uint32          // live leases that take a slot
	Exactness Exactness       // the least sure of all windows
	// RenewsOn is the renewal day that was used. It is 0 if the tier has no CalendarMonth, or if
	// StoredRenewalDay found no month.
	RenewsOn int
}

// Usage returns the state of all windows of a key. Unlike a peek, it changes nothing at all, so a query
// with the wrong tier has no effect on the key. The error is ErrUndecided if the partition may not be
// decided for at now.
func (t *Table) Usage(q UsageQuery, now Instant) (KeyUsage, error) {
	p := &t.partitions[q.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return KeyUsage{}, ErrUndecided
	}
	u := KeyUsage{RenewsOn: p.renewalDay(&q, now), Meters: make([][]WindowState, len(q.Tier.meters))}
	tier := q.Tier.RenewingOn(u.RenewsOn)
	u.Windows, u.Exactness = t.readWindows(p, q.Key.ID, tier, now)
	for i, m := range tier.meters {
		windows, exactness := t.readWindows(p, q.Key.shifted(m.shift).ID, m, now)
		u.Meters[i], u.Exactness = windows, max(u.Exactness, exactness)
	}
	if set := p.sets.get(p.find(q.Key.ID)); set != nil {
		u.Runs = set.inUse(now)
	}
	return u, nil
}

// renewalDay returns KeyUsage.RenewsOn.
func (s *state) renewalDay(q *UsageQuery, now Instant) int {
	switch {
	case q.Tier.renewals == nil:
		return 0
	case !q.StoredRenewalDay:
		return q.Tier.RenewsOn()
	}
	_, latest := s.storedPeriods(nil, q.Key.ID, months, now)
	for _, m := range q.Tier.meters {
		if _, other := s.storedPeriods(nil, q.Key.shifted(m.shift).ID, months, now); other.end > latest.end {
			latest = other
		}
	}
	if latest.end == 0 {
		return 0
	}
	// A month that is too short for the renewal day ends on its last day. Its start then has the real day.
	if end := latest.end.Time(); end.AddDate(0, 0, 1).Day() == 1 {
		return max(end.Day(), latest.start.Time().Day())
	}
	return latest.end.Time().Day()
}

// readWindows is what Explain returns for a peek, without the side effects of measure.
func (t *Table) readWindows(p *partition, id Identity, tier *Tier, now Instant) ([]WindowState, Exactness) {
	ev := evaluation{tier: tier, h: p.history(p.find(id)), now: now}
	ev.readPeriods(t, &p.state, id)
	ev.applyDoubts(p.doubts)
	ev.measureCalendar()
	for i, w := range tier.windows[:tier.n] {
		switch {
		case w.isCalendar() || ev.h.total == 0:
		case w.kind == slidingWindow:
			ev.usage[i] = ev.h.usage(min(w.per, int64(ev.h.retention)), now)
		default:
			ev.h.expire(now) // as a sweep would
			ev.measureKind(i)
		}
	}
	return ev.windowStates(&p.state, 0, true), ev.exactness
}
