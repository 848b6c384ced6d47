package limiter

import "time"

// checkFast decides, counts and records a request without an evaluation, which takes a third of the time and gives the same
// answer. It handles the usual request: one that a tier with a single window allows, for a key whose history is kept for just
// that window. For any other it returns false, has counted nothing and has not changed d: the general path must decide. p must be
// locked.
//
// r is the key's record, and may be nil. d is zero but for its Permit; if d is nil, checkFast only reports whether it would count
// the request. Before, the caller calls advanceClock for now, asks mayDecide and calls raiseLargest.
func (p *partition) checkFast(r *record, tier *Tier, cost Cost, now Instant, d *Decision) bool {
	w := &tier.windows[0]
	if r == nil || cost == 0 || r.needsProtection(tier) {
		return false
	}
	if int64(r.retention) != tier.plainPer {
		return tier.bucket != nil && tier.n == 1 && p.checkBucketFast(r, tier, cost, now, d)
	}
	var half bool
	exactness := Exact
	if now-p.lastDoubt < millis(w.per) { // so that the compiler puts no call into every decision
		if exactness, half = p.exactness(time.Duration(millis(w.per)), now); half {
			return false
		}
	}
	if r.isLong() {
		r.prefetchChunks(w.per, now, &p.chunks)
	}
	h := history{record: r, chunks: &p.chunks}
	h.load()
	h.expire(now)
	if fits := uint64(h.total)+uint64(cost) <= uint64(w.limit); !fits || d == nil {
		return fits
	}
	if grown := h.add(uint32(cost), tier.quantum, now); w.per > longPeriod {
		if periods := p.periods.with(tier); grown {
			h.thin(periods, p.sections, now)
		}
	}
	if p.recorder != nil {
		p.recorder.hit(r.id, uint32(cost), tier.quantum, w.per, now)
	}
	d.Allowed, d.Exactness = true, exactness
	d.Limit, d.Remaining = w.limit, w.limit-h.total
	d.Reset = roundUp(h.expiry(h.oldest, w.per).Sub(now))
	return true
}

// checkCalendarFast is checkFast for a tier with one calendar window next to a sliding window or a bucket, and a key that has
// counted in the current period before. If it counts the request, it also sets *windows, unless that is nil.
func (t *Table) checkCalendarFast(p *partition, r *record, tier *Tier, cost Cost, now Instant, d *Decision, windows *[]WindowState) bool {
	if tier.fastPart == nil || r == nil {
		return false
	}
	w, clock, isFirst := tier.windows[1], t.wallClock(tier.zone), tier.windows[0].isCalendar()
	if isFirst {
		w = tier.windows[0]
	}
	c := p.currentPeriod(r.id, w.unit, tier.renewsOn, clock.date(now), now)
	exactness, half := p.exactness(now.Sub(clock.instant(c.start))+1, now)
	if half || !c.recorded || uint64(c.used)+uint64(cost) > uint64(w.limit) || !p.checkFast(r, tier.fastPart, cost, now, d) {
		return false
	}
	p.countMore(p.find(r.id.ofPeriod(w.unit, c.record)), uint32(cost), tier.calendarTick[w.unit], w.unit.retention(), now)
	d.Exactness = max(d.Exactness, exactness)
	remaining, wait := w.limit-c.used-uint32(cost), clock.until(c.renewal, now)
	if windows != nil {
		ev := evaluation{tier: tier, now: now}
		ev.calendar.clock, ev.calendar.of[w.unit] = clock, c
		*windows = ev.fastWindows(&p.state, d, &Decision{Limit: w.limit, Remaining: remaining, Reset: wait})
	}
	if remaining < d.Remaining || remaining == d.Remaining && (wait > d.Reset || wait == d.Reset && isFirst) {
		d.Limit, d.Remaining, d.Reset = w.limit, remaining, wait
	}
	if d.Reset == wait {
		clock.markReset(d, c.renewal)
	}
	return true
}

// checkMetersFast decides, counts and records a check and up to four meters, if checkFast would allow each of them. It then sets
// the answers in meters, and d to that of the whole call. If not, for a repeat, or with Peek or Pending, it returns false and has counted
// nothing: the caller goes on with checkAllLocked. It ignores check.Meters and check.Explain, and calls raiseLargest itself. d must be zero but for
// its Permit. The caller has locked p and asked mayDecide.
func (p *partition) checkMetersFast(check *KeyCheck, meters Meters, now Instant, d *Decision) bool {
	var found [4]struct {
		record *record
		tier   *Tier
	}
	if len(meters) > len(found) || !p.mayCheckFast(check, now) {
		return false
	}
	for i := range meters {
		m := &found[i]
		if m.tier = check.Tier.Meter(meters[i].Name); m.tier == nil {
			return false
		}
		p.raiseLargest(m.tier.maxLimit, now)
		if m.record = p.find(check.Key.shifted(m.tier.shift).ID); !p.checkFast(m.record, m.tier, meters[i].Cost, now, nil) {
			return false
		}
	}
	p.raiseLargest(check.Tier.maxLimit, now)
	if check.Tier.n == 0 {
		d.Allowed, d.Exactness = true, Exact
	} else if !p.checkFast(p.find(check.Key.ID), check.Tier, check.Cost, now, d) {
		return false
	}
	for i := range meters {
		m := &meters[i]
		m.Decision, m.Reserved, m.Windows = Decision{}, 0, nil
		p.checkFast(found[i].record, found[i].tier, m.Cost, now, &m.Decision)
	}
	meters.join(d)
	p.counted.add(check.ID, now)
	return true
}

func (p *partition) mayCheckFast(check *KeyCheck, now Instant) bool {
	return !check.Peek && check.Pending == nil && !p.counted.has(check.ID, now)
}

// explainFast is checkMetersFast for a check with Explain. Without meters it also handles what checkCalendarFast does.
func (t *Table) explainFast(p *partition, check *KeyCheck, meters Meters, now Instant, d *KeyDecision) bool {
	tier := check.Tier
	if len(meters) == 0 && tier.n != 1 {
		p.raiseLargest(tier.maxLimit, now)
		if !p.mayCheckFast(check, now) || !t.checkCalendarFast(p, p.find(check.Key.ID), tier, check.Cost, now, &d.Decision, &d.Windows) {
			return false
		}
		p.counted.add(check.ID, now)
		return true
	}
	if !p.checkMetersFast(check, meters, now, &d.Decision) {
		return false
	}
	ev := evaluation{tier: tier, now: now}
	d.Windows = ev.fastWindows(&p.state, &d.Decision, nil)
	for i := range meters {
		ev.tier = tier.Meter(meters[i].Name)
		meters[i].Windows = ev.fastWindows(&p.state, &meters[i].Decision, nil)
	}
	return true
}

// fastWindows is windowStates after a fast path has counted a request. rate has the numbers of the sliding
// window or the bucket, and quota those of the calendar window, if there is one. ev needs only its tier,
// its instant and that window's period.
func (ev *evaluation) fastWindows(part *state, rate, quota *Decision) []WindowState {
	states := make([]WindowState, ev.tier.n)
	for i := range states {
		s, d := &states[i], rate
		if ev.tier.windows[i].isCalendar() {
			d = quota
		}
		s.Used, s.Remaining, s.Reset = d.Limit-d.Remaining, d.Remaining, d.Reset
		ev.describeWindow(part, i, s)
	}
	return states
}
