package client

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// A lastingDenial records that one limit of a key has no room for so many units until its wait is
// over. It stands in for a missing decision, so that an outage doesn't free a key that is known to
// be over its limit. It is never used instead of calling a node.
//
// It covers every request of the same tier and quota that needs at least as many units of that
// limit, whatever else the request needs. Other requests can only make the wait longer. It is dropped when
// this client learns that there is room again, as after a reset or a settlement.
type lastingDenial struct {
	deniedAnswer
	key   uint64 // its hash
	tier  string
	quota string
	meter string // empty for the tier's request windows
	units uint32
	known time.Time // when the decision arrived
}

type lastingSet [denialWays]atomic.Pointer[lastingDenial]

// unitsNeeded returns how many units must be free in a meter for r to pass, or in the request
// windows if meter is empty. It returns 0 if r doesn't depend on that limit.
func (r *CheckRequest) unitsNeeded(meter string) uint32 {
	if meter == "" {
		if !r.Meters.isNone() && r.Cost != nil && *r.Cost == 0 {
			return 0
		}
		return max(1, uint32(unitsOf(r.Cost, 1)))
	}
	if units, ok := r.Meters.units(meter); ok {
		return max(1, units)
	}
	return 0
}

// covers reports whether e denies r, a request of e's key.
func (e *lastingDenial) covers(r *CheckRequest) bool {
	return e.hasLimitsOf(r) && r.unitsNeeded(e.meter) >= e.units
}

func (e *lastingDenial) hasLimitsOf(r *CheckRequest) bool {
	return e.tier == r.tier() && e.quota == r.Quota
}

// denies reports whether e stands in for a decision about r at now. minimums are as in
// AcquireRequest.MinMeters: if the minimum fits, a node would reserve what is left.
func (e *lastingDenial) denies(r *CheckRequest, minimums Meters, now time.Time) bool {
	if least, ok := minimums.units(e.meter); ok && e.decision.Meters[e.meter].Remaining >= max(1, least) {
		return false
	}
	return now.Before(e.passesAt) && e.covers(r)
}

// isRefutedBy reports whether d, the decision about r, shows that e's limit has room.
func (e *lastingDenial) isRefutedBy(r *CheckRequest, d *Decision) bool {
	limit, left, reported := d.Limit, d.Remaining, true
	if e.meter != "" {
		m, named := d.Meters[e.meter]
		limit, left, reported = m.Limit, m.Remaining, named
	}
	if reported && (d.Allowed || d.Reason == RateLimited) { // other denials may come without any numbers
		left = unitsLeft(limit, left)
	}
	return d.Allowed && e.covers(r) || left >= e.units && e.hasLimitsOf(r)
}

// replaces reports whether e is a newer version of old. A denial of a larger cost doesn't replace
// that of a single unit, which covers more requests.
func (e *lastingDenial) replaces(old *lastingDenial) bool {
	return e.key == old.key && e.tier == old.tier && e.meter == old.meter && (e.units == 1) == (old.units == 1)
}

// findLasting returns the denial that r gets if no node decides it: of those that cover r, the one
// with the longest wait.
func (d *denials) findLasting(r *CheckRequest, minimums Meters, now time.Time) (Decision, bool) {
	if !d.hasLasting(now) {
		return Decision{}, false
	}
	var longest *lastingDenial
	key := d.hash(r.counted())
	set := &d.lasting[key%denialSets]
	for i := range set {
		e := set[i].Load()
		if e != nil && e.key == key && e.denies(r, minimums, now) && (longest == nil || e.passesAt.After(longest.passesAt)) {
			longest = e
		}
	}
	if longest == nil {
		return Decision{}, false
	}
	out := longest.at(now)
	if longest.meter == "" && !r.Meters.isNone() {
		out.DeniedBy = contract.Requests
	}
	return out, true
}

func (d *denials) hasLasting(now time.Time) bool {
	return d != nil && int64(now.Sub(d.born)) < d.lastingUntil.Load()
}

// updateLasting takes note of out, a node's decision about r in a call that began at asked.
func (d *denials) updateLasting(r *CheckRequest, out *Decision, asked time.Time) {
	if d.hasLasting(asked) {
		// Responses are handled in any order, so only a later call can refute a denial.
		d.dropLasting(d.hash(r.counted()), func(e *lastingDenial) bool { return !asked.Before(e.known) && e.isRefutedBy(r, out) })
	}
	if d != nil && !out.Allowed && out.Reason == RateLimited {
		d.noteDenied(r, out)
	}
}

// A shortage is what one limit of a key, its request windows or a meter, has said in a denial.
type shortage struct {
	meter string // empty for the request windows
	wait  time.Duration

	// These are set if the wait lasts until the end of a period of a calendar window or a fixed window.
	renewal  time.Time
	calendar Calendar
	left     uint32 // in that window
}

// withWindow returns s with the numbers of the window whose period causes its wait, if windows has that.
func (s shortage) withWindow(windows []WindowState) shortage {
	for _, w := range windows {
		if !w.EndsAt.IsZero() && w.RetryAfter > 0 && (w.EndsAt.Equal(s.renewal) || w.RetryAfter == s.wait) {
			s.renewal, s.calendar, s.left = w.EndsAt, w.Calendar, w.Remaining
			break
		}
	}
	return s
}

// windowsShortage returns how the request windows alone limit a rate-limited request.
func (d *Decision) windowsShortage() (s shortage) {
	if d.DeniedBy == "" || d.DeniedBy == contract.Requests && d.FullRetryAfter == 0 {
		// Without a list of the windows, Remaining may be that of a sliding window with even less left.
		s = shortage{wait: cmp.Or(d.FullRetryAfter, d.RetryAfter), renewal: d.ResetAt, calendar: d.DeniedCalendar, left: d.Remaining}
	} else {
		for _, w := range d.Windows {
			s.wait = max(s.wait, w.RetryAfter)
		}
	}
	return s.withWindow(d.Windows)
}

// shortage returns how the meter with this name limits a request. It returns false if the meter has
// room, or may have it at any moment because reserved units come back.
func (m *MeterState) shortage(name string) (shortage, bool) {
	isOverdrawn := func(w WindowState) bool {
		return w.EndsAt.Equal(m.ResetAt) && !w.EndsAt.IsZero() && uint64(w.Used) >= uint64(w.Limit)+uint64(m.Reserved)
	}
	if m.Reason != RateLimited || m.Reserved > 0 && !slices.ContainsFunc(m.Windows, isOverdrawn) {
		return shortage{}, false
	}
	s := shortage{meter: name, wait: cmp.Or(m.FullRetryAfter, m.RetryAfter), renewal: m.ResetAt, left: m.Remaining}
	return s.withWindow(m.Windows), true
}

// denialFor returns the denial that s alone causes in d. It has no numbers of other limits, which
// are unknown by the time that it is used.
func (d *Decision) denialFor(s shortage) Decision {
	denial := Decision{
		Reset: s.wait, ResetAt: s.renewal, RetryAfter: s.wait, Reason: RateLimited, Exactness: d.Exactness, Subject: d.Subject,
	}
	if !s.renewal.IsZero() {
		denial.DeniedCalendar = s.calendar
	}
	if s.meter == "" {
		denial.Limit, denial.Remaining, denial.Windows = slowestWindow(d.Limit, d.Remaining, d.Windows)
		return denial
	}
	m := d.Meters[s.meter]
	if m.FullRetryAfter > 0 {
		m.Reset, m.ResetAt, m.RetryAfter, m.FullRetryAfter = s.wait, s.renewal, s.wait, 0
	}
	m.Limit, m.Remaining, m.Windows = slowestWindow(m.Limit, m.Remaining, m.Windows)
	denial.DeniedBy, denial.Meters = s.meter, map[string]MeterState{s.meter: m}
	return denial
}

// slowestWindow returns the limit and the remaining units of the window with the longest wait, and a
// new list with only that window. If none of windows has a wait, it returns the given numbers.
func slowestWindow(limit, remaining uint32, windows []WindowState) (_, _ uint32, only []WindowState) {
	var slowest WindowState
	for _, w := range windows {
		if w.RetryAfter > slowest.RetryAfter {
			slowest = w
		}
	}
	if slowest.RetryAfter == 0 {
		return limit, remaining, nil
	}
	return slowest.Limit, slowest.Remaining, []WindowState{slowest}
}

// noteDenied stores a denial for each limit that has denied r.
func (d *denials) noteDenied(r *CheckRequest, out *Decision) {
	d.storeLasting(r, out, out.windowsShortage())
	for name, m := range out.Meters {
		if s, ok := m.shortage(name); ok {
			d.storeLasting(r, out, s)
		}
	}
}

// storeLasting remembers that s is one reason for out, the denial of r.
func (d *denials) storeLasting(r *CheckRequest, out *Decision, s shortage) {
	if r.unitsNeeded(s.meter) == 0 || s.wait <= 0 {
		return
	}
	denial, now := out.denialFor(s), time.Now()
	e := &lastingDenial{
		deniedAnswer: deniedAnswer{denial, now.Add(denial.RetryAfter)},
		key:          d.hash(r.counted()), tier: strings.Clone(r.tier()), quota: strings.Clone(r.Quota),
		meter: s.meter, units: r.unitsNeeded(s.meter), known: now,
	}
	if !s.renewal.IsZero() { // nothing comes back before then, so smaller requests wait just as long
		e.units = s.left + 1
	}
	d.lasting[e.key%denialSets].placeFor(e).Store(e)
	raise(&d.lastingUntil, int64(e.passesAt.Sub(d.born)))
}

// placeFor returns where to store e. If the set is full, the denial that was confirmed longest ago makes room.
func (s *lastingSet) placeFor(e *lastingDenial) (place *atomic.Pointer[lastingDenial]) {
	var oldest time.Time // when the denial at place was confirmed; zero if the place is free
	for i := range s {
		old := s[i].Load()
		if old != nil && e.replaces(old) {
			return &s[i]
		}
		var known time.Time
		if old != nil && e.known.Before(old.passesAt) {
			known = old.known
		}
		if place == nil || known.Before(oldest) {
			place, oldest = &s[i], known
		}
	}
	return place
}

// dropLasting forgets the denials of the key with this hash for which pred is true.
func (d *denials) dropLasting(key uint64, pred func(*lastingDenial) bool) {
	set := &d.lasting[key%denialSets]
	for i := range set {
		if e := set[i].Load(); e != nil && e.key == key && pred(e) {
			set[i].CompareAndSwap(e, nil)
		}
	}
}

// noteSettled takes note that the nodes have settled a lease of the key with this hash. refunded
// says that its request windows got units back; its meters may have in any case.
func (d *denials) noteSettled(key uint64, refunded bool) {
	if d != nil {
		d.outdate(key)
		d.dropLasting(key, func(e *lastingDenial) bool { return refunded || e.meter != "" })
	}
}
