package client

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// renewAfter is how long a denial is repeated without asking the limiter. So long it can take until a raised limit,
	// or units that another client returned, are noticed.
	renewAfter = time.Second

	// probeWait is how long the other callers wait for the answer of the one that asks again. While the old denial is
	// valid they repeat it instead.
	probeWait = 50 * time.Millisecond

	// If the key has room for fewer requests than this, the callers that waited for a probe call the
	// limiter one at a time. Most of them will be denied, and can share one answer.
	fewRequests = 16

	// These are the dimensions of the table of lasting denials, which is used during an outage.
	denialSets = 1 << 14
	denialWays = 4
)

// denials caches the decisions for rate-limited requests. A flood of one request then costs the
// limiter about one call a second, whatever the number of callers. Without the probe, for which the
// others wait when a denial ends, it would be 9 to 40 calls.
//
// A denial answers only requests with the same costs, and only until its wait ends. Other requests
// can make that wait longer, but never shorter. A settlement or a reset can make it shorter. If this
// client settles, it marks the denial as outdated. Otherwise it notices after renewAfter.
//
// The denial of one unit stays exact, because no other request can pass before its wait ends. That
// isn't true for a larger cost: a cheaper request may pass through another client, and change the
// remaining units and the wait. Such a denial is therefore repeated only during a flood.
//
// Calls about several keys, runs and reservations have their denials here too: see group.go. A second table keeps denials
// for as long as their wait, for use in an outage: see lastingdenials.go.
//
// It holds hashes of keys under a random seed, never the keys. Its methods may be called from many goroutines. A nil
// *denials remembers nothing.
type denials struct {
	seed maphash.Seed
	born time.Time // what counts from born is in nanoseconds

	// matterUntil is when the last denial can be dropped, from born on. It is mostly past, and saves the look into
	// the table, which would wait for memory.
	matterUntil atomic.Int64
	table       denialTable
	// changedAt is when a key's denials were last marked as outdated, in nanoseconds since born. It is
	// indexed by the key's hash, so several keys share an element.
	changedAt [denialSets]atomic.Int64

	lasting      [denialSets]lastingSet
	lastingUntil atomic.Int64 // when the last of them ends, from born on

	deniedKeys      [deniedKeySets]deniedKeySet // see deniedkeys.go
	overloadedUntil atomic.Int64                // from born on
}

// A denial is the limiter's answer about a request of a key in a tier. Its life from the moment when it is known:
//
//	now ─── renewAt ──────────────── validUntil ──────────── validUntil + renewAfter
//	 all callers │ one caller (the     │ one caller asks, the   │ forgotten
//	 repeat it   │ probe) asks, the    │ others wait for its    │
//	             │ others repeat it    │ answer                 │
//
// A probe that began before validUntil keeps the denial valid while it is in flight, up to graceUntil. In a busy process
// it may take much longer than probeWait, and all callers of a flood would otherwise ask too.
type denial struct {
	key                 uint64 // hash of the key
	about               subject
	renewAt, validUntil time.Time
	graceUntil          time.Time
	deniedAnswer
	left uint32 // the fewest units that any of the request's limits had left
	// flood is set if the denial may be repeated only during a flood. Each denial of the same request
	// takes it over from the previous one.
	flood *floodDetector
	group AllGrant // the answer if it is about a group; decision then has only the shortest wait

	outdated atomic.Bool   // the units of the key may have changed since: it is no longer valid, whatever validUntil says
	probing  atomic.Bool   // a caller asks the limiter again
	timely   atomic.Bool   // that caller began before validUntil
	probed   chan struct{} // closed when that caller has its answer; by then the denial is replaced or removed
}

// A deniedAnswer is a denial whose wait counts down.
type deniedAnswer struct {
	decision Decision
	passesAt time.Time // when the request will pass, as the caller was told
}

// A subject is what requests of a key must have in common to get the same denial.
type subject struct {
	tier, quota string
	meters      Meters
	cost        uint32 // the units that must be free in the tier's windows
	explain     bool   // the denial lists the windows
	group       uint64 // stands for all requests of a group, in place of the other fields; 0 for a single check
}

func subjectOf(r *CheckRequest) subject {
	return subject{tier: r.tier(), quota: r.Quota, meters: r.Meters, cost: r.unitsNeeded(""), explain: r.Explain}
}

func newDenials() *denials { return &denials{seed: maphash.MakeSeed(), born: time.Now()} }

// isValid reports whether the limiter would still deny at now, with the same numbers. Only then may e be repeated.
func (e *denial) isValid(now time.Time) bool {
	return (now.Before(e.validUntil) || e.timely.Load() && now.Before(e.graceUntil)) && !e.outdated.Load()
}

// isFresh reports whether a caller can repeat e at now without becoming its probe. e may be nil.
func (e *denial) isFresh(now time.Time) bool {
	return e != nil && e.isValid(now) && e.isRepeatable(now) && (now.Before(e.renewAt) || e.probing.Load())
}

// isRepeatable reports false for a denial that is meant for floods, unless there is one now.
func (e *denial) isRepeatable(now time.Time) bool { return e.flood == nil || e.flood.isFlood(now) }

// costsOneUnit reports whether r needs at most one unit of each limit.
func (r *CheckRequest) costsOneUnit() bool {
	for _, units := range r.Meters.All() {
		if units > 1 {
			return false
		}
	}
	return r.Cost == nil || *r.Cost <= 1
}

func (e *denial) isForgotten(now time.Time) bool { return now.Sub(e.validUntil) > renewAfter }

// isEmpty reports whether no denial can matter at now. It may return false for an empty cache.
func (d *denials) isEmpty(now time.Time) bool {
	return d == nil || int64(now.Sub(d.born)) > d.matterUntil.Load()
}

// find returns the remembered denial of r, or nil if there is none. Before you repeat the denial ask isValid: the limiter
// may allow r by now. find also returns a denial that is outdated, or that ended up to renewAfter ago. It returns nil for a
// read of usage. It needs no lock, and d may be nil. Other goroutines share the denial.
func (d *denials) find(r *CheckRequest, now time.Time) *denial {
	if d.isEmpty(now) || r.readsUsage() {
		return nil
	}
	return d.table.find(d.hash(r.counted()), subjectOf(r), now)
}

// at returns the decision with which a caller is denied at now: it is Cached, and has the waits that are left, with RetryAfter
// rounded up to whole milliseconds. The caller may change it; e stays as it is. now must be before e.passesAt.
func (e *deniedAnswer) at(now time.Time) Decision {
	out := e.decision
	if out.Meters == nil {
		out.Reset = out.RetryAfter
	}
	out.RetryAfter = e.waitAt(now)
	out.age(e.decision.RetryAfter - out.RetryAfter)
	out.Cached = true
	return out
}

func (e *deniedAnswer) waitAt(now time.Time) time.Duration {
	return (e.passesAt.Sub(now) + time.Millisecond - 1).Truncate(time.Millisecond)
}

// age shortens d.Reset, and each Reset and RetryAfter of d's windows and meters, by passed, to 0 at least. It leaves
// d.RetryAfter to the caller. A rate-limited meter whose wait is over no longer denies. d first gets copies of its windows
// and meters, as each caller may change its own: age(0) is for that.
func (d *Decision) age(passed time.Duration) {
	left := func(t time.Duration) time.Duration { return max(0, t-passed) }
	aged := func(windows []WindowState) []WindowState {
		windows = slices.Clone(windows)
		for i, w := range windows {
			windows[i].Reset, windows[i].RetryAfter, windows[i].WarmUp = left(w.Reset), left(w.RetryAfter), left(w.WarmUp)
		}
		return windows
	}
	meters := maps.Clone(d.Meters)
	for name, m := range d.Meters {
		m.Reset, m.RetryAfter, m.Windows = left(m.Reset), left(m.RetryAfter), aged(m.Windows)
		m.FullRetryAfter = left(m.FullRetryAfter)
		m.Fitted = 0                                      // it was chosen for another request
		if m.Reason == RateLimited && m.RetryAfter == 0 { // another limit makes the request wait for longer
			m.Reason = NotDenied
		}
		if m.Reset == 0 {
			m.ResetAt = time.Time{}
		}
		meters[name] = m
	}
	d.Reset, d.Windows, d.Meters = left(d.Reset), aged(d.Windows), meters
	if d.Reset == 0 {
		d.ResetAt = time.Time{}
	}
	if d.EarlyRetryAfter > 0 { // it stays set
		d.EarlyRetryAfter = max(d.EarlyRetryAfter-passed, time.Millisecond)
	}
}

// leastLeft returns the fewest units that the request windows or a meter have left, or noLimit.
func (d *Decision) leastLeft() uint32 {
	least := d.unitsLeft()
	for _, m := range d.Meters {
		least = min(least, unitsLeft(m.Limit, m.Remaining))
	}
	return least
}

// requestsLeft returns how many more requests like about would fit into the remaining units. The
// subject of a group has no costs, and counts as one unit of each limit.
func (d *Decision) requestsLeft(about subject) uint32 {
	least := d.unitsLeft() / max(1, about.cost)
	for name, m := range d.Meters {
		units, _ := about.meters.units(name)
		least = min(least, unitsLeft(m.Limit, m.Remaining)/max(1, units))
	}
	return least
}

// awaitProbe decides what a caller does about a request whose denial, if there is one, find returns.
// It returns the present time and one of
//   - denied: the denial to repeat;
//   - probe: the caller must ask the limiter, and then call endProbe, as others may wait for that;
//   - neither: the caller asks the limiter, and no other waits for it.
//
// If the denial is no longer valid and another caller is asking, it waits for that answer: for probeWait, half of the
// call's time, or until ctx ends, whichever is first.
func awaitProbe(ctx context.Context, find func(now time.Time) *denial, limit *timeLimit) (denied, probe *denial, now time.Time) {
	var timeout <-chan time.Time
	for now = limit.begun; ; now = time.Now() {
		e := find(now)
		if isFirstPass := timeout == nil; isFirstPass && e != nil && e.flood != nil {
			e.flood.add(now)
		}
		switch {
		case e == nil || !e.isRepeatable(now):
			return nil, nil, now
		case now.Before(e.renewAt) && e.isValid(now):
			return e, nil, now
		case e.probing.CompareAndSwap(false, true):
			e.timely.Store(now.Before(e.validUntil))
			return nil, e, now
		case e.isValid(now):
			return e, nil, now
		}
		if timeout == nil {
			timeout = time.After(min(probeWait, limit.left(now)/2))
		}
		select {
		case <-e.probed:
		case <-timeout:
			return nil, nil, time.Now()
		case <-ctx.Done():
			return nil, nil, time.Now()
		}
	}
}

// endProbe removes probe from the cache and wakes the callers that wait for it. Call it once for each
// probe that awaitProbe returned. The call was sent at asked, and answer, which may be undecided,
// arrived at now. What the waiting callers do depends on the answer:
//   - If it is a denial, they repeat it. noteDecision must have stored it before.
//   - If the probe had a cost of 1 and took the last unit, they are denied too.
//   - If there is room for only a few requests, one of them becomes the next probe.
//   - Otherwise all of them call the limiter.
func (d *denials) endProbe(probe *denial, answer *Decision, asked, now time.Time) {
	allowed := answer.Decided() && answer.Allowed                                   // and not only by the fail policy
	tookLast := answer.Meters == nil && answer.unitsLeft() == 0 && answer.Reset > 0 // a shadow tier has no Reset then
	// Only a node can say which quota is used up, or whether reservations are still in the way.
	knowsDenial := answer.ResetAt.IsZero() && probe.decision.EarlyRetryAfter == 0
	var next *denial
	switch {
	case allowed && probe.about.cost == 1 && tookLast && knowsDenial:
		d.store(newDenial(probe.key, probe.about, answer.nextDenial(probe.decision.Subject), asked, now))
	case allowed && answer.requestsLeft(probe.about) < fewRequests:
		// It is not valid any more, so no caller repeats it: the first that finds it is the next probe.
		next = &denial{key: probe.key, about: probe.about, validUntil: now, flood: probe.flood, probed: make(chan struct{})}
		next.decision.Subject, next.decision.EarlyRetryAfter = probe.decision.Subject, probe.decision.EarlyRetryAfter
		next.outdated.Store(true)
	}
	d.table.replace(probe, next)
	close(probe.probed)
}

// nextDenial returns the denial that one more unit gets after d, which has taken the last one.
func (d *Decision) nextDenial(subject Subject) Decision {
	denial := *d
	denial.Allowed, denial.Reason, denial.RetryAfter, denial.Subject = false, RateLimited, d.Reset, subject
	denial.WouldDeny, denial.Windows = nil, slices.Clone(d.Windows)
	for i, w := range denial.Windows {
		if w.Remaining == 0 {
			denial.Windows[i].RetryAfter = w.Reset
		}
	}
	return denial
}

// noteDecision updates the cache with out, a node's decision about r in a call that was sent at
// asked. Don't call it with decisions of the fail policy or of this cache. d may be nil.
func (d *denials) noteDecision(r *CheckRequest, out *Decision, asked time.Time) {
	d.updateLasting(r, out, asked)
	if out.Allowed {
		d.noteCounted(r.counted(), asked)
		return
	}
	d.noteDeniedKey(r, out.Reason)
	d.noteLeft(r.counted(), out.leastLeft(), asked)
	d.remember(r, out, asked)
}

// noteLeft handles a denial that reports left remaining units. Cached denials of the key that report
// fewer are marked as outdated, because the key has gained room, for example by a reset. The others
// stay valid, or two denied requests would keep invalidating each other.
func (d *denials) noteLeft(key countedKey, left uint32, asked time.Time) {
	if left > 0 && !d.isEmpty(asked) {
		d.table.outdate(d.hash(key), func(e *denial) bool { return e.left < left })
	}
}

// remember caches the decision out for the request r, if it is a denial that can be repeated.
func (d *denials) remember(r *CheckRequest, out *Decision, asked time.Time) {
	if d == nil || r.readsUsage() || !out.isRememberable() {
		return
	}
	about := subjectOf(r)
	about.tier, about.quota = strings.Clone(about.tier), strings.Clone(about.quota)
	e := newDenial(d.hash(r.counted()), about, *out, asked, time.Now())
	e.decision.age(0) // the caller keeps out
	if !r.costsOneUnit() || e.left > 0 {
		d.restrictToFloods(e, asked)
	}
	d.storeUnlessChanged(e, asked)
}

// restrictToFloods makes e, which isn't stored yet, a denial that is repeated only during a flood.
func (d *denials) restrictToFloods(e *denial, now time.Time) {
	if old := d.table.find(e.key, e.about, now); old != nil {
		e.flood = old.flood
	}
	if e.flood == nil {
		e.flood = &floodDetector{start: now}
	}
}

// isRememberable reports whether d is a denial that holds until its wait is over. It doesn't if some
// units are left and open reservations hold the rest, because the request may then fit at any moment.
func (d *Decision) isRememberable() bool {
	isReserved := d.EarlyRetryAfter > 0 || d.Meters[d.DeniedBy].Reserved > 0
	return d.Decided() && !d.Allowed && d.Reason == RateLimited && d.RetryAfter > 0 && d.FullRetryAfter == 0 &&
		(!isReserved || d.leastLeft() == 0)
}

// storeUnlessChanged stores e, the answer to a call that was sent at asked. If the key's units have changed since, e is
// outdated from the start.
func (d *denials) storeUnlessChanged(e *denial, asked time.Time) {
	e.outdated.Store(int64(asked.Sub(d.born)) < d.changedAt[e.key%denialSets].Load())
	d.store(e)
}

// noteCounted must be called when the limiter has counted units of key, or may have, for a call that was made at asked.
// A key has one history, so what passes in one tier makes the wait in another longer.
func (d *denials) noteCounted(key countedKey, asked time.Time) {
	if !d.isEmpty(asked) {
		d.outdate(d.hash(key))
	}
}

// hash returns the hash of a key, by which it is known here. For a nil d it returns 0.
func (d *denials) hash(key countedKey) uint64 {
	if d == nil {
		return 0
	}
	return key.hash(d.seed)
}

// outdate makes all denials of a key invalid, so that its next check asks the limiter. hash is what d.hash returns for the
// key. The denials of calls that are under way now will be invalid too. It needs no lock, and d may be nil.
func (d *denials) outdate(hash uint64) {
	if d == nil {
		return
	}
	d.changedAt[hash%denialSets].Store(int64(time.Since(d.born)))
	d.table.outdate(hash, func(*denial) bool { return true })
}

// newDenial returns a denial that the limiter decided at some time between asked and now. The caller must pass it to
// store. key is the hash of the key. The denial's validity counts from asked, so that no request is denied that would
// pass. Its RetryAfter counts from now, so that no caller comes back too early.
func newDenial(key uint64, about subject, d Decision, asked, now time.Time) *denial {
	return &denial{
		key: key, about: about, deniedAnswer: deniedAnswer{d, now.Add(d.RetryAfter)}, left: d.leastLeft(),
		probed: make(chan struct{}), renewAt: now.Add(renewAfter),
		validUntil: earlier(asked.Add(d.RetryAfter), now.Add(renewAfter+probeWait)),
		graceUntil: earlier(asked.Add(d.RetryAfter), now.Add(renewAfter+maxExtendedTimeout)),
	}
}

// store adds e to the table. Other goroutines read e from then on, so only its atomic fields may change.
func (d *denials) store(e *denial) {
	d.table.put(e, time.Now())
	raise(&d.matterUntil, int64(e.validUntil.Add(renewAfter).Sub(d.born)))
}

// raise sets n to least if it is smaller.
func raise(n *atomic.Int64, least int64) {
	for old := n.Load(); old < least && !n.CompareAndSwap(old, least); old = n.Load() {
	}
}
