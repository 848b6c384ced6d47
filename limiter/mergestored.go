package limiter

import (
	"math"
	"slices"
)

// This file merges a state from a disk into a partition that began without it. fit.go chooses the sections.

// Capture returns the state in d, which stays as it is.
func (d *Decoded) Capture(now Instant) *Capture { return d.state.capture(Scope{}, now) }

// HasHits reports whether any hit in d still counts at now.
func (d *Decoded) HasHits(now Instant) (found bool) {
	d.state.forEach(func(r *record) {
		if !found {
			h := d.state.history(r)
			found = h.total > 0 && h.counted(now) > 0
		}
	})
	return found
}

// MarkStored tells Merge that d came from a disk. Merge then takes the sections that the partition lacks, instead of adding all hits.
func (d *Decoded) MarkStored() { d.stored = true }

// prepareStored must be called before the first batch of a merge of a stored state. It gives other a record for each key of the
// partition, because a key that other lacks loses its hits in the sections that are replaced.
func (t *Table) prepareStored(p *partition, other *Decoded, now Instant) {
	plan := planMerge(p.sections, other.state.sections)
	if plan.fit != Missing {
		other.leases = nil
		return
	}
	p.detachFromNewMarks(plan, other.state.marks, now)
	other.state.asPartition(func(stored *partition) {
		p.uncountTakenReports(stored)
		t.giveReports(p, stored, true, now)
	})
	for _, l := range other.leases {
		other.state.returnSettled(l, &p.state, now)
	}
	other.state.records.reserve(p.records.n)
	p.forEach(func(r *record) { other.state.findOrInsert(r.id) })
}

// returnSettled takes the units out of s, a stored state, that its leases have returned in the living one. If the living
// state has forgotten how a lease ended, the lasting histories lose all that it had reserved: see mergeoverlap.go.
func (s *state) returnSettled(stored keyLeases, living *state, now Instant) {
	r, known := s.find(stored.id), living.sets.get(living.find(stored.id))
	if known == nil {
		known = new(leaseSet)
	}
	for _, list := range stored.set.lists() {
		for l := range list.liveAt(beforeAll) {
			lease := &l.granted
			_, live := known.leaseNamed(lease.Run, lease.Nonce)
			switch dead := known.tombstones.find(lease.Run, lease.Nonce); {
			case dead != nil:
				s.returnUnits(r, stored.set, lease, dead.returned, now)
			case live != nil || lease.Acquired > living.sections.End() || list.expiry(l) <= s.sections.End():
			case isLasting(r):
				s.returnUnits(r, stored.set, lease, lease.returnable(), now)
			case lease.Acquired > stored.set.resetAt:
				s.returnToPeriods(r.id, lease, lease.returnable())
			}
		}
	}
}

// mergeStored merges the next histories of a stored state, until the work has reached budget. The
// sections and usage marks change with the last batch. If the merge is given up before, the next one
// does all keys again, which leaves those of the earlier batches as they are.
func (p *partition) mergeStored(other *Decoded, budget int, now Instant) (work int, done bool) {
	plan := planMerge(p.sections, other.state.sections) // for each batch, as keys may be reset in between
	if plan.fit != Missing {
		return 0, true
	}
	lastReset := make(map[Identity]int) // by family: in which section, counted from 1
	for i := range plan.result {
		for _, r := range plan.result[i].resets {
			lastReset[r.key.family()] = i + 1
		}
	}
	var own, theirs timeline
	for place, r := range other.state.scattered(other.merged) {
		if work >= budget {
			other.merged = place
			return work, false
		}
		stored, living := other.state.history(r), p.history(p.find(r.id))
		stored.copyTo(&theirs, 0)
		if own = (timeline{entries: own.entries[:0]}); living.record != nil {
			living.copyTo(&own, 0)
		}
		work += keyWork + len(own.entries) + len(theirs.entries)
		own.dropExpired(now)
		theirs.dropExpired(now)
		mark := plan.chooseMark(countOfRecord(r.id), p.marks, other.state.marks, now)
		kept, taken := plan.choose(r.id, &own, &theirs, lastReset[r.id.family()], mark)
		p.replaceHits(r.id, &own, kept, taken, now)
	}
	for _, mark := range plan.newMarks(p.marks, other.state.marks, now) {
		p.putMark(mark, tagUsageMark, now)
		work++
	}
	p.setSections(noteSections, plan.result.folded(), now)
	return work, true
}

// choose returns what stays of own, the living history of a key, and what it takes of theirs, the stored one. lastReset is the
// last section of the result in which the key was reset, counted from 1, or 0. mark is the usage mark that applies to the record.
func (plan *mergePlan) choose(key Identity, own, theirs *timeline, lastReset int, mark markChoice) (kept, taken *timeline) {
	first := max(lastReset, mark.section) // the sections before it no longer count
	kept, taken = &timeline{own.retention, own.lastHit, slices.Clone(own.entries)}, &timeline{theirs.retention, theirs.lastHit, nil}
	kept.drop(math.MinInt64, plan.result.boundary(first-2))
	for _, t := range plan.taken {
		i := plan.result.index(t.id)
		if i+1 < first {
			continue
		}
		// Both sides' boundaries apply: a state may have hits in a gap, from a merge that was given up.
		after, until := plan.result.boundary(i-1), plan.result.boundary(i)
		part := theirs.between(max(after, plan.stored.boundary(t.stored-1)), min(max(until, t.end.ceilMillis()), plan.stored.boundary(t.stored)))
		var markHere markChoice
		if i+1 == mark.section {
			markHere = mark
		}
		if t.had != nil && !t.supersedes(key, i+1 == lastReset, markHere, own, part) {
			continue
		}
		if t.stored > 0 && plan.stored[t.stored-1].end >= t.start-millis(maxJitter) {
			// The stored state may have some hits of the previous section in this one.
			from := plan.result.boundary(i - 2)
			moved := kept.between(from, after).unitsBeyond(theirs.between(from, after).total())
			part.keepNewest(part.unitsBeyond(moved))
		}
		// In a split a section may go on after the next one has started. Those hits can't be replaced.
		switch isMixed := t.had != nil && t.had.end.ceilMillis() > until; {
		case !isMixed:
			kept.drop(after, until)
		case t.resetAt(key) > t.had.resetAt(key)+millis(maxJitter) || markHere.owner == markOfStored:
			kept.drop(after, until)
			part.drop(until, t.had.end.ceilMillis())
		default:
			part.keepNew(kept.between(after, t.had.end.ceilMillis()+maxJitter).total(), t.had.end.ceilMillis()+maxJitter)
		}
		taken.entries = append(taken.entries, part.entries...)
	}
	kept.clampLastHit()
	taken.clampLastHit()
	return kept, taken
}

// keepNew leaves only the newest units of p, which an earlier version of its section is known to lack.
// That version ended at the tick end, and had at most so many units. Entries can't be matched up.
// Old hits may be in a coarse tick after end, or thinned into the first entry beyond that.
func (p *timeline) keepNew(had uint64, end int64) {
	units := p.unitsBeyond(had)
	if later := p.between(end+p.retention/1000, math.MaxInt64); len(later.entries) > 0 {
		units = max(units, later.total()-uint64(later.entries[0].units))
	}
	p.keepNewest(units)
}

// keepNewest drops the oldest units of p, until at most so many are left.
func (p *timeline) keepNewest(units uint64) {
	if units >= p.total() {
		return
	}
	if p.trim(uint32(min(units, MaxLimit))); len(p.entries) > 0 {
		p.entries[0].units -= uint32(p.unitsBeyond(units))
	}
}

// unitsBeyond returns how many more units p has than the given number, or 0.
func (p *timeline) unitsBeyond(units uint64) uint64 { return p.total() - min(p.total(), units) }

// supersedes reports whether part, the hits that t has of a key, may replace those of t.had in own. If their generations differ,
// t may come from the other side of a split. wasReset says that either version has reset the key. mark is zero unless it is
// in this section.
func (t *takenSection) supersedes(key Identity, wasReset bool, mark markChoice, own, part *timeline) bool {
	if t.version.Generation == t.had.version.Generation || t.id == 0 { // files of release 0.1.0 record no resets
		return true
	}
	if useStored, decided := mark.overrules(part); decided {
		return useStored
	}
	if wasReset {
		if at := t.resetAt(key); at == 0 || t.had.end.Sub(at) < clockSlack {
			return at != 0
		}
	}
	var refunded uint64 // the most that t can have returned of the units in own
	if t.end > t.had.end {
		refunded = t.had.reserved
	}
	return part.total()+refunded >= own.between(t.had.start.floorMillis()-maxJitter, t.had.end.ceilMillis()+maxJitter).total()
}

// between returns a copy of p with only the entries after one tick, up to and including another.
func (p *timeline) between(after, until int64) *timeline {
	outside := func(e entry) bool { return e.tick <= after || until < e.tick }
	return &timeline{p.retention, p.lastHit, slices.DeleteFunc(slices.Clone(p.entries), outside)}
}

// drop removes the entries that between would return. The caller calls clampLastHit.
func (p *timeline) drop(after, until int64) {
	p.entries = slices.DeleteFunc(p.entries, func(e entry) bool { return after < e.tick && e.tick <= until })
}

// maxJitter is by how many milliseconds the same instant may differ after it has moved between nodes.
const maxJitter = 20

// sameEntry reports whether a and b are equal, apart from maxJitter.
func sameEntry(a, b entry) bool {
	return a.units == b.units && max(a.tick-b.tick, b.tick-a.tick) <= maxJitter
}

// replaceHits makes kept and taken the history of a key, in place of own, and records that for the copies. Most keys are the same
// in both versions of a section, and stay as they are.
func (p *partition) replaceHits(id Identity, own, kept, taken *timeline, now Instant) {
	if len(kept.entries) < len(own.entries) {
		if taken = mergeTimelines(kept, taken); slices.EqualFunc(own.entries, taken.entries, sameEntry) {
			return
		}
		p.keepAfterLeases(p.find(id), taken)
		p.recordRewrite(id, now)
	}
	if len(taken.entries) == 0 {
		return
	}
	taken.bound(now)
	p.insertHits(id, taken, now)
}

// keepAfterLeases delays those of hits, the new history of r, that a lease may return. A copy converts the new history with
// another estimate of the clock offset than it had for the lease, which only finds units that are not older than itself.
func (s *state) keepAfterLeases(r *record, hits *timeline) {
	if r == nil || s.leasesOf(r) == nil {
		return
	}
	oldest := forEver
	for l := range s.leasesOf(r).liveAt(beforeAll) {
		if l.returnable() > 0 {
			oldest = min(oldest, l.Acquired)
		}
	}
	for i := range hits.entries {
		if millis(hits.entries[i].tick) >= oldest {
			hits.entries[i].tick += maxJitter
		}
	}
	if hits.lastHit >= oldest { // a coarse tick can move back to it: see refineNewest
		hits.lastHit += millis(maxJitter)
	}
	hits.clampLastHit()
}
