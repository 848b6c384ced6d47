package limiter

import (
	"math"
	"slices"
)

// This file merges a state from a disk into a partition that began without it. section.go has the rules.

// A Fit says what a stored state would add to a living one. Only nodes need it.
type Fit uint8

// The results of Sections.Fit.
const (
	// Included means that it adds nothing, as far as the sections can tell.
	Included Fit = iota
	// Conflicting means that it has hits that may be missing, but they can't be told from those that are not.
	Conflicting
	// Missing means that a merge would add or replace a section.
	Missing
)

// Fit compares the closed sections of a stored state with s, those of the living state.
func (s Sections) Fit(stored Sections) Fit { return planMerge(s, stored).fit }

// A mergePlan says which sections of a stored state a living one takes.
type mergePlan struct {
	fit    Fit
	result Sections
	taken  []takenSection
}

type takenSection struct {
	id     uint64
	stored int     // its index in the stored state's sections
	hadEnd Instant // the end of the version that it replaces, or 0
}

func planMerge(living, stored Sections) *mergePlan {
	plan := &mergePlan{result: living.clone()}
	for i, x := range stored {
		if !x.isOpen() {
			plan.fit = max(plan.fit, plan.take(x, i))
		}
	}
	return plan
}

// take puts x, which has the given index in the stored state, into the result if that lacks it.
func (plan *mergePlan) take(x section, index int) Fit {
	s, taken := plan.result, takenSection{id: x.id, stored: index}
	from := s.index(x.id)
	to := from + 1 // x takes the place of s[from:to]
	if from >= 0 {
		if x.version.rivals(s[from].version) {
			return s[from].fitOfConcurrent(&x)
		}
		if s[from].isOpen() || !x.version.after(s[from].version) {
			return Included
		}
		x.start, taken.hadEnd = s[from].start, s[from].end
	} else {
		for to < len(s) && s[to].start <= x.start {
			to++
		}
		if from = to; from > 0 && (s[from-1].isOpen() || s[from-1].end >= x.start) {
			return s[from-1].fitOfConcurrent(&x)
		}
	}
	switch later := s[to:]; {
	case len(later) == 0, x.id == 0 && x.end >= later[0].start:
		return Included
	case slices.ContainsFunc(later, func(l section) bool { return l.mayHaveMerged(&x) }):
		return Conflicting
	}
	plan.result, plan.taken = slices.Replace(s, from, to, x), append(plan.taken, taken)
	return Missing
}

func (s Sections) index(id uint64) int {
	return slices.IndexFunc(s, func(x section) bool { return x.id == id })
}

func (s *section) mayHaveMerged(x *section) bool { return s.mixedFrom != 0 && s.mixedFrom <= x.end }

// fitOfConcurrent judges a stored section that went on at the same time as s, as on the other side of a split.
func (s *section) fitOfConcurrent(x *section) Fit {
	if s.id == 0 || x.id == 0 || s.mayHaveMerged(x) {
		return Included
	}
	return Conflicting
}

// Capture returns a state that has these sections and no keys. It lets another node find their Fit.
func (s Sections) Capture(now Instant) *Capture {
	empty := state{sections: s}
	return CaptureOf(append(empty.encodeHead(now), 0))
}

// Capture returns the state in d, which stays as it is.
func (d *Decoded) Capture(now Instant) *Capture { return d.state.capture(Scope{}, now) }

// HasHits reports whether any hit in d still counts at now.
func (d *Decoded) HasHits(now Instant) (found bool) {
	d.state.forEach(func(r *record) {
		if !found {
			h := d.state.history(r)
			found = h.total > 0 && h.usage(int64(h.retention), now).used > 0
		}
	})
	return found
}

// MarkStored tells Merge that d came from a disk. Merge then takes the sections that the partition lacks, instead of adding all hits.
func (d *Decoded) MarkStored() { d.stored = true }

// prepareStored must be called before the first batch of a merge of a stored state. It gives other a record for each key of the
// partition, because a key that other lacks loses its hits in the sections that are replaced.
func (p *partition) prepareStored(other *Decoded) {
	if other.prepared {
		return
	}
	other.prepared = true
	if p.sections.Fit(other.state.sections) != Missing {
		other.leases = nil
		return
	}
	other.state.records.reserve(p.records.n)
	p.forEach(func(r *record) { other.state.findOrInsert(r.id) })
}

// mergeStored is mergeHistories for a stored state. The sections change with the last batch. If the merge is given up before,
// the next one does all keys again, which leaves those of the earlier batches as they are.
func (p *partition) mergeStored(other *Decoded, budget int, now Instant) (work int, done bool) {
	if len(other.leases) > 0 {
		return 0, false
	}
	plan := planMerge(p.sections, other.state.sections) // for each batch, as keys may be reset in between
	if plan.fit != Missing {
		return 0, true
	}
	lastReset := make(map[Identity]int) // the index of the section
	for i := range plan.result {
		for _, id := range plan.result[i].resets {
			lastReset[id] = i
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
		plan.keepTaken(&theirs, other.state.sections, lastReset[r.id])
		p.replaceHits(r.id, &own, plan.withoutReplaced(&own, lastReset[r.id]), &theirs, now)
	}
	p.setSections(noteSections, plan.result.folded(now), now)
	return work, true
}

// keepTaken leaves in hits, a stored history, only the entries that the living state takes. It takes none of the sections
// before the index lastReset.
func (plan *mergePlan) keepTaken(hits *timeline, stored Sections, lastReset int) {
	all := hits.entries
	hits.entries = all[:0]
	for _, t := range plan.taken {
		i := plan.result.index(t.id)
		if i < lastReset {
			continue
		}
		// Both sides' boundaries apply: a state may have hits in a gap, from a merge that was given up.
		after, until := max(stored.boundary(t.stored-1), plan.result.boundary(i-1)), stored.boundary(t.stored)
		// A section may have gone on after the next one started, in a split. That part can't be replaced, only continued.
		replaced, had, end := plan.result.boundary(i), t.hadEnd.ceilMillis(), plan.result[i].end.ceilMillis()
		for ; len(all) > 0 && all[0].tick <= until; all = all[1:] {
			if e := all[0]; e.tick > after && (e.tick <= replaced || had < e.tick && e.tick <= end) {
				hits.entries = append(hits.entries, e)
			}
		}
	}
	hits.clampLastHit()
}

// withoutReplaced returns hits, a living history, without the entries of the sections that are replaced and of those before the
// index lastReset.
func (plan *mergePlan) withoutReplaced(hits *timeline, lastReset int) *timeline {
	kept := &timeline{hits.retention, hits.lastHit, slices.Clone(hits.entries)}
	drop := func(after, until int64) {
		kept.entries = slices.DeleteFunc(kept.entries, func(e entry) bool { return after < e.tick && e.tick <= until })
	}
	drop(math.MinInt64, plan.result.boundary(lastReset-1))
	for _, t := range plan.taken {
		i := plan.result.index(t.id)
		drop(plan.result.boundary(i-1), plan.result.boundary(i))
	}
	kept.clampLastHit()
	return kept
}

// sameEntry reports whether a and b are equal, apart from the few milliseconds by which instants differ between nodes.
func sameEntry(a, b entry) bool { return a.units == b.units && max(a.tick-b.tick, b.tick-a.tick) <= 20 }

// replaceHits makes kept and taken the history of a key, in place of own, and records that for the copies. Most keys are the same
// in both versions of a section, and stay as they are.
func (p *partition) replaceHits(id Identity, own, kept, taken *timeline, now Instant) {
	if len(kept.entries) < len(own.entries) {
		if taken = mergeTimelines(kept, taken); slices.EqualFunc(own.entries, taken.entries, sameEntry) {
			return
		}
		rewrite := &note{kind: noteRewrite, key: id}
		p.applyNote(rewrite)
		if p.recorder != nil {
			p.recorder.note(rewrite, now)
			p.recorder.reset(id, now)
		}
	}
	if len(taken.entries) == 0 {
		return
	}
	taken.bound(now)
	p.mergeHistory(p.findOrInsert(id), taken, now)
	if p.recorder != nil {
		p.recorder.merged(id, taken, now)
	}
}
