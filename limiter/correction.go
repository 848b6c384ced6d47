package limiter

import (
	"math"
	"time"
)

// This file tells which of two states has an operator's latest correction of a count. mergeoverlap.go uses that.

// A correction is a reset of a key, or a SetUsage of one of its counts. The zero value means none.
type correction struct {
	at    Instant
	isSet bool
	mark  uint32 // the id of the usage mark, if isSet
}

// maxResetShift is how far apart the instants of one reset may be in two states.
const maxResetShift = time.Second

func (c correction) isSame(o correction) bool {
	if c.isSet || o.isSet {
		return c.isSet == o.isSet && c.mark == o.mark
	}
	return c.at.Sub(o.at).Abs() <= maxResetShift
}

// lastCorrection returns the latest correction that has emptied the record id.
func (s *state) lastCorrection(id Identity, now Instant) (last correction) {
	for i := range s.sections {
		last.at = max(last.at, s.sections[i].resetAt(id))
	}
	if mark, ok := s.marks.get(countOfRecord(id), now); ok && mark.at >= last.at {
		return correction{mark.at, true, mark.id}
	}
	return last
}

// correctedFamilies returns a member of each family that s has a correction of. One may be repeated.
func (s *state) correctedFamilies() (families []Identity) {
	for i := range s.sections {
		for _, r := range s.sections[i].resets {
			families = append(families, r.key)
		}
	}
	marks := s.marks.list()
	sortMarks(marks)
	for _, mark := range marks {
		families = append(families, Identity(mark.count))
	}
	return families
}

// covers reports whether an instant is in the part of the other state that m merges.
func (m *overlapMerge) covers(at Instant) bool {
	return m.comparesAll || at.ceilMillis() > m.recentAfter
}

// applyCorrections returns what still counts of own and theirs, the two histories of the record id: of
// theirs both the recent part and all. kept is own itself unless the other state has corrected the count.
func (m *overlapMerge) applyCorrections(s *state, id Identity, own, theirs *timeline, now Instant) (kept, recent, all *timeline) {
	kept, recent, all = own, m.recentOf(theirs), theirs
	switch ours, other := s.lastCorrection(id, now), m.theirs.lastCorrection(id, now); {
	case ours.isSame(other):
	case ours.at < other.at:
		beganLater := m.disjoint && len(s.sections) <= 1 && s.began() > other.at
		if m.covers(other.at) && !beganLater {
			kept = own.after(other.at)
		}
	default:
		// Requests that are known to be missing are added, but a count that was set is no request.
		if all = theirs.after(ours.at); ours.at > m.since && (!m.disjoint || other.isSet && m.covers(other.at)) {
			recent = recent.after(ours.at)
		}
	}
	return kept, recent, all
}

// adoptCorrections remembers the corrections of the other state, and returns how many were new.
func (p *partition) adoptCorrections(m *overlapMerge, now Instant) (n int) {
	marks := m.theirs.marks.list()
	sortMarks(marks)
	for _, mark := range marks {
		own, ok := p.marks.get(mark.count, now)
		if isLater := !ok || own.id != mark.id && own.at < mark.at; isLater && m.covers(mark.at) {
			p.putMark(mark, tagUsageMark, now)
			n++
		}
	}
	var resets []reset
	for i := range m.theirs.sections {
		for _, r := range m.theirs.sections[i].resets {
			if own := p.lastCorrection(r.key, now); r.at.Sub(own.at) > maxResetShift && m.covers(r.at) {
				resets = append(resets, r)
			}
		}
	}
	if len(resets) > 0 {
		sections := p.sections.clone()
		sections[len(sections)-1].addResets(resets...)
		p.setSections(noteSections, sections, now)
	}
	return n + len(resets)
}

// after returns the entries of p that can have no hit from before the given instant. Rounding and thinning
// may have moved a hit to a later tick: see thin.go.
func (p *timeline) after(at Instant) *timeline {
	later := p.between(at.ceilMillis()+2*p.retention/maxLate, math.MaxInt64)
	later.clampLastHit()
	return later
}
