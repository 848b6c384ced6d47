package limiter

import (
	"slices"
	"time"
)

// A doubt says that a partition may lack some of what happened before an instant.
type doubt struct {
	exactness Exactness // Recovering or Degraded; 0: there is no doubt
	since     Instant   // what happened before may be missing
	half      bool      // limits are halved while the doubt lasts
	accepted  bool      // it no longer affects decisions: see accept.go
}

// doubts are the doubts of a partition: one that is Degraded and one that is Recovering, in this order. An
// Exactness of 0 marks a missing one.
type doubts [2]doubt

// noDoubt is so early that no window reaches back to it.
const noDoubt = -Instant(MaxPer)

// active returns the open doubt that concerns a window of length period that ends at now, or the zero doubt. If
// both doubts do, active returns the Degraded one. If only the Recovering one halves limits, the result also
// halves them, and has the since of the Recovering one. ds may be nil.
func (ds *doubts) active(period time.Duration, now Instant) (found doubt) {
	if ds == nil {
		return doubt{}
	}
	for _, d := range ds {
		if d.exactness == 0 || d.accepted || now.Sub(d.since) >= period {
			continue
		}
		if found.exactness == 0 {
			found = d
		} else if d.half && !found.half {
			found.since, found.half = d.since, true
		}
	}
	return found
}

// addDoubt adds d, whose exactness is Recovering or Degraded, to the state's doubts. d replaces a doubt with the same exactness,
// but the later since of the two stays: the instant before which hits may be missing. It records nothing for the copies:
// Table.Doubt does. The partition must be locked.
func (s *state) addDoubt(d doubt) {
	var ds doubts
	if s.doubts != nil {
		ds = *s.doubts
	}
	same := &ds[Degraded-d.exactness]
	d.since = max(d.since, same.since)
	*same = d
	s.setDoubts(ds)
}

// setDoubts replaces the doubts, and what decisions need to know of the open ones.
func (s *state) setDoubts(ds doubts) {
	s.doubts, s.lastDoubt = &ds, noDoubt
	var open doubts
	for i, d := range ds {
		if d.exactness != 0 && !d.accepted {
			open[i], s.lastDoubt = d, max(s.lastDoubt, d.since)
		}
	}
	s.doubtful = open.verdict()
}

// haveExpired reports whether no window reaches back to any doubt, open or accepted. ds may be nil.
func (ds *doubts) haveExpired(now Instant) bool {
	return ds == nil || !slices.ContainsFunc(ds[:], func(d doubt) bool { return d.exactness != 0 && now.Sub(d.since) < CalendarMonth })
}

// A verdict says how sure decisions are, and whether limits are halved.
type verdict struct {
	exactness Exactness
	half      bool
}

// verdict returns the exactness, and whether limits are halved, for every window that reaches back to the latest doubt. It
// returns the zero verdict if that depends on whether the window also reaches back to the other doubt: the caller then asks
// active. The result means nothing if ds has no doubt.
func (ds *doubts) verdict() verdict {
	degraded, recovering := ds[0], ds[1]
	switch {
	case degraded.exactness == 0:
		return verdict{Recovering, recovering.half}
	case recovering.exactness == 0, degraded.since >= recovering.since && (degraded.half || !recovering.half):
		return verdict{Degraded, degraded.half}
	}
	return verdict{}
}

// exactness returns how sure decisions are at now whose windows reach back for so long, and whether their limits must be halved, which
// evaluation.applyDoubts does. The partition must be locked.
func (s *state) exactness(longest time.Duration, now Instant) (e Exactness, half bool) {
	if now.Sub(s.lastDoubt) >= longest {
		return Exact, false
	}
	if s.doubtful.exactness != 0 { // mostly so in a young partition, and the doubts are in other memory
		return s.doubtful.exactness, s.doubtful.half
	}
	if d := s.doubts.active(longest, now); d.exactness != 0 {
		return d.exactness, d.half
	}
	return Exact, false
}

// LacksCounts reports whether d would give Degraded decisions for a window of this length, for another
// reason than a first start. Only nodes need it.
func (d *Decoded) LacksCounts(window time.Duration, now Instant) bool {
	_, isFirstStart := d.state.firstStart()
	return !isFirstStart && d.state.doubts.active(window, now).exactness == Degraded
}

// Doubt notes that the partition p may lack some of what happened before the instant since. Each tier is affected until its own
// longest window has passed after since, and the periods of its calendar windows that contain since have ended: until then, decisions by that tier have the Exactness e. e must be Recovering or
// Degraded; for any other e, Doubt does nothing. While a tier is affected by a doubt of each kind, its decisions are Degraded. A
// second call with the same e replaces half, and replaces since if the new since is later. Replace replaces all doubts of p, so
// call Doubt after it. Doubt locks p, and records the doubt for the copies.
//
// If half is true, each window of an affected tier has half its limit, rounded up, and a bucket half its rate too. The
// tier's Concurrent limit stays: leases that the partition does not know come back when they are renewed, see Renew. Only nodes call Doubt.
func (t *Table) Doubt(p PartitionID, e Exactness, since Instant, half bool) {
	if e != Recovering && e != Degraded {
		return
	}
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	d := doubt{exactness: e, since: since, half: half}
	part.addDoubt(d)
	if part.recorder != nil {
		part.recorder.doubt(d, max(since, part.clock))
	}
}

// applyDoubts sets the exactness of the evaluation, by ev.tier and ev.now, which must be set. If a doubt halves the limits, it
// replaces ev.tier by the halved tier and keeps the given one in ev.fullTier. Call it once, before measure. ds may be nil: the
// history is complete then. The partition must be locked.
func (ev *evaluation) applyDoubts(ds *doubts) {
	ev.exactness = Exact
	if ds == nil {
		return
	}
	d := ds.active(ev.reach(), ev.now)
	if d.exactness == 0 {
		return
	}
	ev.exactness = d.exactness
	if d.half {
		ev.fullTier, ev.tier, ev.halfUntil = ev.tier, ev.tier.half, ev.forgetsAt(d.since)
	}
}

// retryAfter returns how long until cost units pass, if nothing else is admitted. While limits are halved,
// that is when the halves let them pass, or when the full limits apply again and do. cost must not be above
// the full limits. ev must have measured. The partition must be locked.
func (ev *evaluation) retryAfter(cost uint32) time.Duration {
	if ev.fullTier == nil {
		return ev.wait(cost)
	}
	full := *ev
	full.tier = ev.fullTier
	if full.tier.bucket != nil { // it refills faster, and so has another level
		full.measure()
	}
	wait := max(roundUp(ev.halfUntil.Sub(ev.now)), full.wait(cost))
	if cost <= ev.tier.minLimit {
		wait = min(wait, ev.wait(cost))
	}
	return wait
}

// limitReset makes d.Reset no later than when the full limits apply again, as Remaining grows then at the latest.
// Limits must be halved. report calls it last, when d.Reset is set as if they stayed halved.
func (ev *evaluation) limitReset(d *Decision) {
	wait := roundUp(ev.halfUntil.Sub(ev.now))
	if ev.fullTier.minLimit > ev.tier.minLimit && (d.Reset == 0 || d.Reset > wait) {
		ev.setReset(d, wait)
	}
}
