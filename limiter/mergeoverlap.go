package limiter

import (
	"math"
	"slices"
	"time"
)

// This file merges the histories of two leaders. No request may count twice in them.
//
// The rule:
//
//	Hits are added only if the partition is known to have none of them.
//	Otherwise the higher count stays, and the partition is marked as recovering.
//
// For a calendar record the higher count is the larger total. For a sliding history it is the larger count
// since each instant. Single entries are never matched up, because ticks shift whenever a state moves and
// each node thins by itself. Taking the higher count gives the same result in any order, however often it
// is repeated. It is exact for a key that only one side has served. Of a key that both have served, it
// forgets the requests that only the side with the lower count has seen.
//
// An outdated state can have the higher count, so what lowers a count is applied to both sides first. See
// mergereleases.go, refund.go and correction.go:
//   - Each state loses the units that the other has refunded to its reservations. A state from a disk
//     loses all that it had reserved, as nobody may remember how those runs have ended.
//   - Each state gains the open reservations that only the other one has. Otherwise their refunds would
//     later take the units of other requests.
//   - If only one side has the latest reset or SetUsage of a count, the other loses its hits from before.
//
// Of a state with closed sections, only the last one is added or compared. The others normally reach the
// partition as a stored state: see mergestored.go. If they can't, the whole counts are compared too.

// ShortHistory is the longest retention of a history that is not lasting. Only nodes need it.
const ShortHistory = time.Hour

// An Overlap says what a partition may already have of another leader's state. Only nodes need it.
type Overlap struct {
	// Until says that the partition may have the requests which were admitted up to this instant. Merge
	// also considers what the sections of both states tell.
	Until Instant
	// Diverged says that the state's closed sections are known to have changes that the partition lacks,
	// and that it can't take those sections.
	Diverged bool
	// Whole is the other leader's whole state, if the Decoded has only a part of it. The caller
	// releases it after the merge.
	Whole *Decoded
}

// SetOverlap tells Merge that the partition may have some of the requests in d. Merge then keeps the
// higher count of each history, unless it can rule that out. After MarkStored, it merges no leases.
// Changes without a whole state can't be compared, so they are added.
func (d *Decoded) SetOverlap(o Overlap) {
	d.overlap = &overlapMerge{Overlap: o, theirs: d.state}
	if o.Whole != nil {
		d.overlap.theirs = o.Whole.state
	}
}

// HasLastingHits reports whether any hit in a calendar record or another lasting history of d still counts.
func (d *Decoded) HasLastingHits(now Instant) (found bool) {
	d.state.forEach(func(r *record) {
		if !found && isLasting(r) {
			h := d.state.history(r)
			found = h.total > 0 && h.counted(now) > 0
		}
	})
	return found
}

func isLasting(r *record) bool { return r != nil && int64(r.retention) > ShortHistory.Milliseconds() }

// An overlapMerge is the progress of a merge of histories.
type overlapMerge struct {
	Overlap
	theirs *state

	// The recent part of theirs is its last section, or all of it if it has only changes.
	recentAfter int64   // the last tick before that part
	since       Instant // when that part began; 0: not known
	disjoint    bool    // the partition has no hit of that part
	comparesAll bool    // the totals of whole histories are compared too
	isUnchecked bool    // there was no SetOverlap, so disjoint is only assumed
	mayLose     bool    // the partition is to be marked as recovering once the merge meets a hit

	theirOnly map[leaseID]bool       // the open reservations whose units the partition lacked when the merge began
	ownLapsed map[Identity][]leaseID // by family: the leases that had lapsed in the partition then
	retaken   map[leaseID]bool       // see noteRetaken
	verdicts  leaseVerdicts

	place       uint32            // see scattered
	early       map[Identity]bool // the records that mergeFamilyNow has merged
	doubted     bool
	hasReplaced bool // any history so far
}

// prepareOverlap must be called before the first batch.
func (t *Table) prepareOverlap(p *partition, other *Decoded, now Instant) {
	if other.overlap == nil {
		other.overlap = &overlapMerge{
			theirs: other.state, recentAfter: math.MinInt64, since: other.since, disjoint: true, isUnchecked: true,
		}
	} else {
		other.overlap.measure(&p.state, other.since)
	}
	m := other.overlap
	sections := m.theirs.sections
	if other.stored {
		other.leases = nil
	}
	t.reconcileReleases(p, other, now)
	if other.stored || m.Diverged && m.Whole != nil { // the partition won't get the units of those leases
		t.adoptStoredLeases(p, m, now)
		if m.theirs.returnStoredLeases(p.sections, now) && m.Diverged {
			p.doubtMerge(m, now)
		}
	}
	if other.stored {
		if m.comparesAll, m.mayLose = true, m.Diverged; !m.disjoint {
			m.recentAfter = math.MaxInt64 // most such disks are merely outdated, and change nothing
		}
	}
	if !m.disjoint {
		m.findTheirOnly(&p.state)
	}
	if !m.disjoint || m.comparesAll {
		m.findOwnLapsed(&p.state, now)
	}
	if m.Diverged && p.sections.Fit(sections) >= Conflicting {
		p.noteMixed(sections.firstUnknownTo(p.sections), now) // so that they are not reported as lost
	}
	// A count that was corrected to 0 has no record there, and must still be visited.
	for _, family := range m.theirs.correctedFamilies() {
		p.records.eachOfFamily(family, func(r *record) { m.theirs.findOrInsert(r.id) })
	}
}

// measure finds out how much of the other state own may have. logBegan is Decoded.since.
func (m *overlapMerge) measure(own *state, logBegan Instant) {
	if m.theirs.isLog {
		m.recentAfter, m.since, m.disjoint = logBegan.floorMillis()-1, logBegan, true
		return
	}
	sections := m.theirs.sections
	m.recentAfter, m.since = sections.boundary(len(sections)-2), m.theirs.began()
	m.disjoint = own.lacksAllOf(m.theirs, m.Until)
	if n := len(sections); n > 0 && sections[n-1].isOpen() && sections.End() > sections.Start() {
		m.recentAfter, m.disjoint = math.MinInt64, false // its hits are mixed with those of a disk from the same time
	}
	m.comparesAll, m.mayLose = m.Diverged, !m.disjoint || m.Diverged || m.theirs.isRecoveringSince(m.since)
}

// lacksAllOf reports whether s is known to have no hit of other's last section. until is Overlap.Until.
func (s *state) lacksAllOf(other *state, until Instant) bool {
	if n := len(other.sections); n > 0 {
		last := &other.sections[n-1]
		isFromDisk := n > 1 || !last.isOpen() // until tells nothing of what such a state has merged
		if last.id != 0 && s.sections.index(last.id) >= 0 || isFromDisk && (last.mixedFrom != 0 || last.isOpaque()) {
			return false
		}
		mayHaveMerged := func(x section) bool { return x.isOpaque() || x.mayHaveMerged(last) }
		if !last.isOpen() && slices.ContainsFunc(s.sections.clone(), mayHaveMerged) { // a disk can be older than until remembers
			return false
		}
	}
	return other.began().Add(-maxJitter*time.Millisecond) > max(until, s.sections.End())
}

// began returns when the state's last section began, empty or from a disk. It is 0 if that is not known.
func (s *state) began() Instant {
	switch n := len(s.sections); {
	case n > 0 && s.sections[n-1].id != 0:
		return s.sections[n-1].start
	case n <= 1 && s.doubts != nil:
		return s.doubts[0].since
	}
	return 0
}

// mergeOverlap merges the next histories until the work has reached budget. done says that none is left. The
// corrections of the other state are adopted with the last batch, so a merge that is given up can be repeated.
func (p *partition) mergeOverlap(m *overlapMerge, budget int, now Instant) (work int, done bool) {
	for place, r := range m.theirs.scattered(m.place) {
		if m.early[r.id] {
			continue
		}
		if work >= budget {
			m.place = place
			return work, false
		}
		work += keyWork + p.mergeRecord(m, r.id, now)
	}
	return work + p.adoptCorrections(m, now), true
}

// mergeFamilyNow merges all histories of a key ahead of their turn, so that no release can refund a lease
// before its units have arrived.
func (p *partition) mergeFamilyNow(other *Decoded, key Identity, now Instant) (work int) {
	m := other.overlap
	if m.early == nil {
		m.early = make(map[Identity]bool)
	}
	m.theirs.records.eachOfFamily(key, func(r *record) {
		if !m.early[r.id] {
			work += keyWork + p.mergeRecord(m, r.id, now)
		}
		m.early[r.id] = true
	})
	return work
}

// mergeRecord merges the history of one record. It returns how many entries it has read.
func (p *partition) mergeRecord(m *overlapMerge, id Identity, now Instant) (read int) {
	m.theirs.applyRefunds(id, &p.state, now)
	own := p.liveHits(id, new(timeline), now)
	theirs := m.theirs.liveHits(id, own, now)
	read = len(own.entries) + len(theirs.entries)
	kept, recent, all := m.applyCorrections(&p.state, id, own, theirs, now)
	dropsHits := len(kept.entries) < len(own.entries) || len(recent.entries) < len(m.recentOf(theirs).entries)
	if dropsHits || m.mayLose && len(theirs.entries) > 0 {
		p.doubtMerge(m, now)
	}
	if m.disjoint && kept == own && !m.comparesAll {
		p.addHits(id, recent, m.since, now)
		return read
	}
	if len(recent.entries) > 0 {
		p.rememberMixed(recent, m.since, now)
	}
	if !m.disjoint {
		theirOnly, ownOnly := m.missingReservations(&p.state, id, now)
		kept, recent = withUnits(kept, theirOnly), withUnits(recent, ownOnly)
	}
	merged := m.withRecent(kept, recent)
	if m.comparesAll {
		all = withUnits(all, m.ownReservations(&p.state, id, now, m.wholeLacks))
	}
	if m.comparesAll && all.total() > merged.total() {
		p.doubtMerge(m, now)
		merged = higherOf(merged, all)
		p.rememberMixed(all, beforeAllHits, now)
	}
	if merged != own {
		m.hasReplaced = true
		p.replaceHits(id, own, &timeline{}, merged, now)
	}
	return read
}

func (m *overlapMerge) recentOf(hits *timeline) *timeline {
	return hits.between(m.recentAfter, math.MaxInt64)
}

// withRecent merges the recent hits of the other state into own. It returns own itself if that has enough.
func (m *overlapMerge) withRecent(own, recent *timeline) *timeline {
	if m.disjoint {
		return mergeTimelines(own, recent)
	}
	if ownRecent := m.recentOf(own); recent.mayExceed(ownRecent) {
		return mergeTimelines(own.between(math.MinInt64, m.recentAfter), higherOf(ownRecent, recent))
	}
	return own
}

// doubtMerge marks the partition as recovering, once in a merge.
func (p *partition) doubtMerge(m *overlapMerge, now Instant) {
	if m.doubted {
		return
	}
	m.doubted = true
	d := doubt{exactness: Recovering, since: now}
	p.addDoubt(d)
	if p.recorder != nil {
		p.recorder.doubt(d, now)
	}
}

// isRecoveringSince reports whether s has an open Recovering doubt from the given instant or later.
func (s *state) isRecoveringSince(at Instant) bool {
	return s.doubts != nil && s.doubts[1].exactness == Recovering && !s.doubts[1].accepted && s.doubts[1].since >= at
}

// liveHits returns the hits of a key that haven't expired, or that won't once they are merged with other.
func (s *state) liveHits(id Identity, other *timeline, now Instant) *timeline {
	hits := new(timeline)
	h := s.history(s.find(id))
	if h.record == nil {
		return hits
	}
	h.copyTo(hits, 0)
	if len(other.entries) > 0 {
		hits.retention = max(hits.retention, other.retention)
	}
	hits.dropExpired(now)
	hits.retention = int64(h.retention)
	return hits
}

// mayExceed reports whether any window may count more in p than in other.
func (p *timeline) mayExceed(other *timeline) bool {
	if isPeriodRetention(p.retention) {
		return p.total() > other.total()
	}
	return len(p.entries) > 0
}

// higherOf returns a timeline that has, since each tick, as many units as the one of a and b with more.
func higherOf(a, b *timeline) *timeline {
	higher := &timeline{retention: max(a.retention, b.retention)}
	var sinceA, sinceB, counted uint64
	for x, y := a.entries, b.entries; len(x) > 0 || len(y) > 0; {
		var e entry
		if len(y) == 0 || len(x) > 0 && x[len(x)-1].tick >= y[len(y)-1].tick {
			e, x = x[len(x)-1], x[:len(x)-1]
			sinceA += uint64(e.units)
		} else {
			e, y = y[len(y)-1], y[:len(y)-1]
			sinceB += uint64(e.units)
		}
		if more := max(sinceA, sinceB) - counted; more > 0 {
			higher.entries, counted = append(higher.entries, entry{e.tick, uint32(more)}), counted+more
		}
	}
	newestFirst := higher.entries
	higher.entries = make([]entry, 0, len(newestFirst))
	for _, e := range slices.Backward(newestFirst) {
		higher.add(e)
	}
	for _, p := range [...]*timeline{a, b} {
		if len(p.entries) > 0 {
			higher.lastHit = max(higher.lastHit, p.lastHit)
		}
	}
	higher.clampLastHit()
	return higher
}
