package client

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// A lastingDenial records that one limit of a key has no room for so many units until its wait is
// over. It stands in for a missing decision, so that an outage doesn't free a key that is known to
// be over its limit. It is never used instead of calling a node.
//
// It covers every request of the same tier that needs at least as many units of that limit,
// whatever else the request needs. Other requests can only make the wait longer. It is dropped when
// this client learns that there is room again, as after a reset or a settlement.
type lastingDenial struct {
	deniedAnswer
	key   uint64 // its hash
	tier  string
	meter string // empty for the tier's request windows
	units uint32
	known time.Time // when the decision arrived

	// dormant marks the wait of a request that took the last unit. It denies nothing until a denial
	// confirms it whose own wait is pendingWait: nodes report only that much just after a call about
	// several keys, and the true wait would be lost if an outage followed.
	dormant bool
}

type lastingSet [denialWays]atomic.Pointer[lastingDenial]

// unitsNeeded returns how many units must be free in a meter for r to pass, or in the request
// windows if meter is empty. It returns 0 if r doesn't depend on that limit.
func (r *CheckRequest) unitsNeeded(meter string) uint32 {
	if meter == "" {
		if r.leavesWindowsOut() {
			return 0
		}
		return max(1, uint32(unitsOf(r.Cost, 1)))
	}
	for name, units := range r.Meters.All() {
		if name == meter {
			return max(1, units)
		}
	}
	return 0
}

func (r *CheckRequest) leavesWindowsOut() bool {
	return !r.Meters.isNone() && r.Cost != nil && *r.Cost == 0
}

// covers reports whether e denies r, a request of e's key.
func (e *lastingDenial) covers(r *CheckRequest) bool {
	return e.tier == r.tier() && r.unitsNeeded(e.meter) >= e.units
}

func (e *lastingDenial) denies(r *CheckRequest, now time.Time) bool {
	return !e.dormant && now.Before(e.passesAt) && e.covers(r)
}

// isRefutedBy reports whether d, the decision about r, shows that e's limit has room.
func (e *lastingDenial) isRefutedBy(r *CheckRequest, d *Decision) bool {
	left := d.Remaining
	if e.meter != "" {
		left = d.Meters[e.meter].Remaining
	}
	return d.Allowed && e.covers(r) || left >= e.units && e.tier == r.tier()
}

// replaces reports whether e is a newer version of old. A denial of a larger cost doesn't replace
// that of a single unit, which covers more requests.
func (e *lastingDenial) replaces(old *lastingDenial) bool {
	return e.key == old.key && e.tier == old.tier && e.meter == old.meter && (e.units == 1) == (old.units == 1)
}

// findLasting returns the denial that r gets if no node decides it: of those that cover r, the one
// with the longest wait.
func (d *denials) findLasting(r *CheckRequest, now time.Time) (Decision, bool) {
	if !d.hasLasting(now) {
		return Decision{}, false
	}
	var longest *lastingDenial
	key := d.hash(r.Key)
	set := &d.lasting[key%denialSets]
	for i := range set {
		e := set[i].Load()
		if e != nil && e.key == key && e.denies(r, now) && (longest == nil || e.passesAt.After(longest.passesAt)) {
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
		d.dropLasting(d.hash(r.Key), func(e *lastingDenial) bool { return !asked.Before(e.known) && e.isRefutedBy(r, out) })
	}
	switch {
	case d == nil:
	case out.Allowed && out.Remaining == 0 && out.Reset > 0:
		d.noteLastUnit(r, out)
	case !out.Allowed && out.Reason == RateLimited:
		d.noteDenied(r, out)
	}
}

// windowsDenial returns a denial with d's numbers of the request windows, and this wait. resetAt is the end of
// the wait if that is the end of a calendar window's period.
func (d *Decision) windowsDenial(wait time.Duration, resetAt time.Time) Decision {
	return Decision{
		Limit: d.Limit, Remaining: d.Remaining, Reset: wait, ResetAt: resetAt, RetryAfter: wait, Reason: RateLimited, Exactness: d.Exactness,
	}
}

// noteLastUnit stores a dormant denial, unless a real one has overtaken the response.
func (d *denials) noteLastUnit(r *CheckRequest, out *Decision) {
	one := CheckRequest{Key: r.Key, Tier: r.Tier, Limits: r.Limits}
	if _, denied := d.findLasting(&one, time.Now()); !denied {
		e := d.newLasting(&one, "", out.windowsDenial(out.Reset, out.ResetAt))
		e.dormant = true
		d.putLasting(e)
	}
}

// confirmDormant makes the dormant denial of r's key and tier a real one.
func (d *denials) confirmDormant(r *CheckRequest) {
	key := d.hash(r.Key)
	set := &d.lasting[key%denialSets]
	for i := range set {
		if e := set[i].Load(); e != nil && e.key == key && e.dormant && e.covers(r) {
			confirmed := *e
			confirmed.dormant = false
			set[i].CompareAndSwap(e, &confirmed)
		}
	}
}

// noteDenied stores a denial for each limit that has denied r.
func (d *denials) noteDenied(r *CheckRequest, out *Decision) {
	denial := out.windowsDenial(out.windowsWait())
	if denial.RetryAfter == pendingWait && out.Remaining == 0 {
		d.confirmDormant(r)
	}
	d.storeLasting(r, "", denial)
	for name, m := range out.Meters {
		if m.Reason == RateLimited && m.Reserved == 0 { // reserved units may come back at any moment
			denial = out.windowsDenial(m.RetryAfter, m.ResetAt)
			denial.DeniedBy, denial.Meters = name, map[string]MeterState{name: m}
			denial.age(0) // the caller keeps m.Windows
			d.storeLasting(r, name, denial)
		}
	}
}

// windowsWait returns how long the request windows alone make a rate-limited request wait, and the end
// of the calendar window's period if the wait lasts until then.
func (d *Decision) windowsWait() (wait time.Duration, resetAt time.Time) {
	if d.DeniedBy == "" || d.DeniedBy == contract.Requests {
		return d.RetryAfter, d.ResetAt
	}
	for _, w := range d.Windows {
		if w.RetryAfter > wait {
			wait, resetAt = w.RetryAfter, w.EndsAt
		}
	}
	return wait, resetAt
}

// storeLasting remembers that a meter, or the request windows, denied r.
func (d *denials) storeLasting(r *CheckRequest, meter string, denial Decision) {
	if r.unitsNeeded(meter) > 0 && denial.RetryAfter > 0 && denial.RetryAfter != pendingWait {
		d.putLasting(d.newLasting(r, meter, denial))
	}
}

func (d *denials) newLasting(r *CheckRequest, meter string, denial Decision) *lastingDenial {
	now := time.Now()
	return &lastingDenial{
		deniedAnswer: deniedAnswer{denial, now.Add(denial.RetryAfter)},
		key:          d.hash(r.Key), tier: strings.Clone(r.tier()), meter: meter, units: r.unitsNeeded(meter), known: now,
	}
}

// putLasting stores e. If its set is full, the denial that was confirmed longest ago makes room.
func (d *denials) putLasting(e *lastingDenial) {
	d.lasting[e.key%denialSets].placeFor(e).Store(e)
	raise(&d.lastingUntil, int64(e.passesAt.Sub(d.born)))
}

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
