package limiter

import "time"

// An Exactness says how sure an answer is.
type Exactness uint8

// The degrees, numbered as in the API.
const (
	Undecided  Exactness = iota // nothing was decided, and nothing changed
	Exact                       // decided by the complete history
	Recovering                  // decided by a copy that may lack the last hits of a holder that failed
	Degraded                    // decided by a history that is shorter than the longest window, or by none
)

// A Decision says whether a request may pass, and what is left. A denied request counts nothing and takes no
// memory.
type Decision struct {
	Allowed   bool
	Reason    Reason
	Exactness Exactness
	// Repeat says that the check is allowed because an earlier try was counted: see [CheckID].
	Repeat bool
	// Limit is the limit of the window that has the fewest units remaining. Of several such windows it is the one
	// that takes longest to have more, then the first. It is 0 if the tier has no windows, and so is Remaining.
	Limit uint32
	// Remaining is how many more units would pass now.
	Remaining uint32
	// ResetDate is the day at whose start Reset ends if that is the end of a calendar window's period in UTC, and otherwise 0.
	ResetDate Date
	// FixedReset says that ResetAt belongs to a fixed window, and not to a calendar window.
	FixedReset bool
	// ResetAt is when Reset ends, if that is the end of a period of a fixed window or of a calendar window in a
	// time zone. It is zero otherwise, and for a period that doesn't end on a whole second.
	ResetAt Boundary
	// Reset is how long until Remaining next grows, in whole milliseconds, rounded up; 0 if it is as large as it
	// gets. If RetryAfter is not 0, Reset equals it.
	Reset time.Duration
	// Permit is the instant before which the reply must be sent. Compare again when you send it: after that
	// instant another node may have decided too.
	Permit Instant
	// RetryAfter is how long until this cost would pass if nothing else is admitted, in whole milliseconds,
	// rounded up; 0 if it passed or never can. It is at most the period of the longest window. For a key that
	// changes between tiers, one with a limit above 10,000, it may be longer by less than one tick. A month
	// whose renewal day has changed may last up to 61 days. An overdrawn bucket may take twice its period.
	RetryAfter time.Duration
	// FullRetryAfter is 0 unless the denial is provisional. It is then the wait if the pending leases
	// are kept, and RetryAfter is PendingWait at most.
	FullRetryAfter time.Duration
	// EarlyRetryAfter is 0 unless the request may pass before RetryAfter, because live leases may give
	// back units that are estimates. It is then the longest wait of the windows that deny the request
	// even without those units, or a millisecond if none does. See Acquisition.Estimates.
	EarlyRetryAfter time.Duration
}

// IsProvisional reports whether only pending leases deny the request, whose units may still come back.
func (d *Decision) IsProvisional() bool { return d.FullRetryAfter > 0 }

// A WindowState is the state of one window of a tier for one key.
type WindowState struct {
	Window
	Used       uint32        // units admitted in the period that ends now, or those that a bucket lacks
	Remaining  uint32        // how many more units this window lets pass
	Reset      time.Duration // how long until Remaining grows; 0: nothing is used
	RetryAfter time.Duration // how long this window makes the request wait; 0: not at all, or no wait helps
	End        Date          // the local date on which the period of a calendar window ends, even if nothing is used; else 0
	WarmUp     time.Duration // how long the window still reaches back to before a first start; 0 also after a loss or a full table
	Kind       Kind          // zero for a calendar window
	EndAt      Boundary      // when the period ends, for the windows that have a Decision.ResetAt
}

// EndTime returns when the period of a calendar window or a fixed window ends, with the offset of its time
// zone. It returns the zero time for other windows, and if that is not a whole second.
func (s *WindowState) EndTime() time.Time { return endTime(s.End, s.EndAt) }

// ResetTime is like [WindowState.EndTime] for the period at whose end Reset ends, if there is one.
func (d *Decision) ResetTime() time.Time { return endTime(d.ResetDate, d.ResetAt) }

// SetReset replaces Reset by a wait that is not the end of a period.
func (d *Decision) SetReset(wait time.Duration) {
	d.Reset, d.ResetDate, d.ResetAt, d.FixedReset = wait, 0, Boundary{}, false
}

// HasCalendarReset reports whether Reset ends with the day or month of a calendar window, in any time zone.
func (d *Decision) HasCalendarReset() bool {
	return d.ResetDate != 0 || !d.ResetAt.IsZero() && !d.FixedReset
}

func endTime(date Date, exact Boundary) time.Time {
	switch {
	case !exact.IsZero():
		return exact.Time()
	case date != 0:
		return date.Time()
	}
	return time.Time{}
}

// A windowUsage says how much of one window is used at one instant. The zero value is that of a key without
// history.
type windowUsage struct {
	oldest int64  // the tick of the oldest entry that a sliding window or a bucket counts
	used   uint32 // units
}

// remaining returns how many more units w lets pass.
func (u windowUsage) remaining(w window) uint32 {
	if u.used >= w.limit {
		return 0
	}
	return w.limit - u.used
}

// waitOf returns how long it takes until window i lets cost units pass if nothing else is admitted meanwhile, in whole
// milliseconds, rounded up; 0 if it does now. For a sliding window that is when the oldest entries have left that hold what is
// missing. cost must not be above the window's limit, and ev must have measured.
func (ev *evaluation) waitOf(i int, cost uint32) time.Duration {
	h, u, w := &ev.h, ev.usage[i], ev.tier.windows[i]
	missing := int64(u.used) + int64(cost) - int64(w.limit)
	switch {
	case missing <= 0:
		return 0
	case w.kind == calendarWindow:
		return ev.untilEnd(w.unit)
	case w.kind == fixedWindow:
		return ev.fixed.remainder(ev.now)
	case w.kind == bucketWindow:
		return ev.tier.bucket.wait(ev.debt, cost)
	}
	tick := u.oldest // has at least one unit
	if missing > 1 {
		tick = h.tickAfter(h.total - u.used + uint32(missing) - 1)
	}
	return roundUp(h.expiry(tick, w.per).Sub(ev.now))
}

// roundUp rounds d, which is not negative, up to whole milliseconds.
func roundUp(d time.Duration) time.Duration {
	return (d + time.Millisecond - 1) / time.Millisecond * time.Millisecond
}

// An evaluation is one decision on the general path: the windows of a tier, applied to the history of a key
// at one instant. The caller sets tier, h and now; applyDoubts and measure set the rest. It is valid while
// the partition's lock is held.
type evaluation struct {
	tier     *Tier
	h        history // h.record is nil for a key without history
	now      Instant
	usage    [MaxWindows]windowUsage
	state    *state // of the key's partition; set by readPeriods, like the next two
	calendar calendarCounts
	fixed    fixedPeriod
	debt     int64 // of the bucket, in drops
	// lostPrecision says that the newest entry has left a window by the exact time of its latest hit, but not yet by
	// its tick. When another entry follows, only the tick is known, and the window counts the entry again.
	lostPrecision bool
	retentionGrew bool // the history is kept for longer than before
	unasked       bool // the windows allow whatever they hold: see Meters and CheckID
	exactness     Exactness
	// fullTier is nil, or the tier that was asked for while tier has half of its limits, until halfUntil.
	fullTier  *Tier
	halfUntil Instant
	sponsor   Sponsor
	kept      []Identity // keys that are decided together with this one: none of them may be displaced for it
}

// measure reads how much of each window is used. It must be called before any other method but applyDoubts, and again
// when the history was changed by other means than admit. A key without a record has used no sliding
// window.
//
// First it drops what has expired for every window that the history serves. So what a longer window finds does not
// depend on when memory was last swept. From then on the history is also kept for the windows of this tier, even if
// the request is denied: otherwise its wait could turn out too short. A caller that then counts nothing must call
// partition.recordRetention, so that the copies keep the history as long.
func (ev *evaluation) measure() {
	if ev.h.record != nil {
		ev.measureHistory()
	}
	if ev.tier.hasCalendar {
		ev.measureCalendar()
	}
}

// measureHistory sets the usage of all but the calendar windows. There must be a record.
func (ev *evaluation) measureHistory() {
	h := &ev.h
	h.expire(ev.now)
	ev.lostPrecision = false
	if h.total == 0 {
		h.retention = uint32(ev.tier.longest)
		ev.usage, ev.debt = [MaxWindows]windowUsage{}, 0
		return
	}
	if h.retention < uint32(ev.tier.longest) {
		h.retention, ev.retentionGrew = uint32(ev.tier.longest), true
	}
	for i := range ev.tier.n {
		w := &ev.tier.windows[i]
		if w.kind != slidingWindow {
			ev.measureKind(i)
			continue
		}
		ev.usage[i] = h.usage(w.per, ev.now)
		ev.lostPrecision = ev.lostPrecision || ev.usage[i].used == 0 && h.newest+w.per > ev.now.floorMillis()
	}
}

// measureKind sets the usage of window i if that is a bucket or a fixed window. Expired entries must have
// been dropped from the history.
func (ev *evaluation) measureKind(i int) {
	switch ev.tier.windows[i].kind {
	case bucketWindow:
		k := ev.state.readBucket(ev.tier.bucket, &ev.h, ev.now)
		ev.usage[i], ev.debt = windowUsage{k.level.since, k.used(k.level.debt)}, k.level.debt
	case fixedWindow:
		ev.usage[i] = windowUsage{used: ev.h.usedIn(ev.fixed)}
	}
}

// fits reports whether every window lets cost units pass. ev must have measured. Ask for a peek as 1: fits(0) is true even if
// nothing is left.
func (ev *evaluation) fits(cost uint32) bool {
	for i := range ev.tier.n {
		if ev.usage[i].remaining(ev.tier.windows[i]) < cost {
			return false
		}
	}
	return true
}

// wait returns how long until all windows let cost units pass if nothing else is admitted, in whole milliseconds,
// rounded up; 0 if they do now. cost must not be above any limit. While limits are halved, wait takes it that they
// stay so: use retryAfter instead. ev must have measured.
func (ev *evaluation) wait(cost uint32) time.Duration {
	var longest time.Duration
	for i := range ev.tier.n {
		longest = max(longest, ev.waitOf(i, cost))
	}
	return longest
}

// report sets Limit, Remaining and Reset of d; Reset stays as it is if no unit is used. If d.RetryAfter is not 0, the caller must
// set d.Reset to it afterwards. ev must have measured; after admit it reports what is left then.
func (ev *evaluation) report(d *Decision) {
	if ev.tier.n == 0 {
		return
	}
	lowest := ev.usage[0].remaining(ev.tier.windows[0])
	for i := 1; i < ev.tier.n; i++ {
		lowest = min(lowest, ev.usage[i].remaining(ev.tier.windows[i]))
	}
	d.Remaining = lowest
	longest := time.Duration(-1)
	for i := range ev.tier.n {
		w := ev.tier.windows[i]
		if ev.usage[i].remaining(w) != lowest {
			continue
		}
		var grows time.Duration // how long until this window has more; 0: it has all
		if lowest < w.limit {
			grows = ev.waitOf(i, lowest+1)
		}
		if grows > longest {
			longest, d.Limit = grows, w.limit
		}
	}
	if lowest < ev.tier.minLimit {
		ev.setReset(d, longest)
	}
	if ev.fullTier != nil {
		ev.limitReset(d)
	}
}

// decide sets Allowed, Reason, RetryAfter and Exactness of d, which must be zero but for its Permit. report sets the
// other fields. decide counts nothing: the caller calls partition.admit if the request is allowed and cost is not 0,
// and otherwise partition.recordRetention. ev must have measured.
func (ev *evaluation) decide(cost Cost, d *Decision) {
	d.Exactness = ev.exactness
	units := max(uint32(cost), 1) // a peek is decided like a cost of 1
	switch {
	case ev.unasked:
		d.Allowed = true
	case units > ev.tier.minLimit && (ev.fullTier == nil || units > ev.fullTier.minLimit):
		d.Reason = ReasonCostExceedsLimit
	case !ev.fits(units):
		d.Reason = ReasonRateLimited
		d.RetryAfter = ev.retryAfter(units)
	default:
		d.Allowed = true
	}
}

// admit counts cost units, 1 or more, and updates the usage. It checks no limit: decide must have allowed them. It records
// nothing for the copies: partition.admit does both. There must be a record, and ev must have measured. admit itself thins the
// history by periods, the result of periods.with, and trims it to its newest units, the result of leaseSet.unitsToKeep.
func (ev *evaluation) admit(cost Cost, units uint32, periods []int64, sections Sections) {
	h, newest := &ev.h, ev.h.newest
	thinned := h.add(uint32(cost), ev.tier.quantum, ev.now) && h.thin(periods, sections, ev.now)
	if h.trim(units) || thinned || ev.lostPrecision || h.newest < newest {
		ev.measure()
		return
	}
	for i := range ev.tier.n {
		u := &ev.usage[i]
		if u.used == 0 {
			u.oldest = h.newest
		}
		u.used += uint32(cost)
	}
}

// decideAcquisition returns what the windows say to an acquisition that takes *cost units. If cost is nil the windows are not
// asked, and the Decision is zero. noSlot says that the run is denied for lack of a slot: then what the windows allow is denied
// too. Call applyDoubts before; with a cost decideAcquisition calls measure and report itself. It counts nothing: afterwards the
// caller calls partition.admit to count the units, or else partition.recordRetention.
func (ev *evaluation) decideAcquisition(cost *Cost, noSlot bool) Decision {
	if cost == nil {
		return Decision{}
	}
	ev.measure()
	var d Decision
	ev.decide(*cost, &d)
	if noSlot && d.Allowed {
		d.Allowed, d.Reason = false, ReasonConcurrencyLimited
	}
	ev.report(&d)
	if d.RetryAfter > 0 {
		ev.setReset(&d, d.RetryAfter)
	}
	return d
}

// windowStates returns the state of each window after a request of this cost was decided. If the request was allowed,
// call windowStates after admit, so that the states include its units. If not, each state says how long its window
// makes the request wait. ev must have measured. The caller owns the result.
func (ev *evaluation) windowStates(part *state, cost Cost, allowed bool) []WindowState {
	states := make([]WindowState, ev.tier.n)
	for i := range states {
		s, w, u := &states[i], ev.tier.windows[i], ev.usage[i]
		if s.Used, s.Remaining = u.used, u.remaining(w); s.Remaining < w.limit {
			s.Reset = ev.waitOf(i, s.Remaining+1)
		}
		if units := max(uint32(cost), 1); !allowed && units <= w.limit {
			s.RetryAfter = ev.waitOf(i, units)
		}
		ev.describeWindow(part, i, s)
	}
	return states
}

// describeWindow sets those fields of s, the state of window i, that don't depend on what is counted.
func (ev *evaluation) describeWindow(part *state, i int, s *WindowState) {
	s.Window, s.WarmUp = ev.tier.spec.Windows[i], ev.warmUp(part, i)
	s.Kind = ev.tier.KindOf(s.Window)
	switch w := &ev.tier.windows[i]; w.kind {
	case calendarWindow:
		s.End = ev.calendar.of[w.unit].renewal
		s.EndAt = ev.calendar.clock.boundary(s.End)
	case fixedWindow:
		s.EndAt = ev.calendar.clock.fixedBoundary(ev.fixed)
	}
}
