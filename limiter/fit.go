package limiter

import (
	"slices"
	"time"
)

// This file decides which sections of a stored state a living one takes. section.go has the rules.

// A Fit says what a stored state would add to a living one. Only nodes need it.
type Fit uint8

// The results of Sections.Fit.
const (
	// Included means that the living state has all of its sections.
	Included Fit = iota
	// Unclear means that the sections can't tell. As a rule the living state has gone on from the stored one.
	Unclear
	// Conflicting means that it has hits that may be missing, but they can't be told from those that are not.
	Conflicting
	// Missing means that a merge would add or replace a section.
	Missing
)

// Fit compares the closed sections of a stored state with s, those of the living state.
func (s Sections) Fit(stored Sections) Fit { return planMerge(s, stored).fit }

// Skips reports whether a merge of the stored state would leave out a section that s may lack. Only nodes call it.
func (s Sections) Skips(stored Sections) bool { return planMerge(s, stored).skips }

// A mergePlan says which sections of a stored state a living one takes.
type mergePlan struct {
	fit    Fit
	skips  bool // some section is Unclear or Conflicting
	stored Sections
	result Sections
	taken  []takenSection
}

type takenSection struct {
	stored  int      // the index in the stored state's sections
	section          // as it is there
	had     *section // the version that it replaces, or nil
}

// clockSlack is by how much the nodes' wall clocks may disagree on how long they were stopped.
const clockSlack = time.Minute

func planMerge(living, stored Sections) *mergePlan {
	plan := &mergePlan{stored: stored, result: living.clone()}
	for i, x := range stored {
		if !x.isOpen() {
			fit := plan.take(x, i)
			plan.fit, plan.skips = max(plan.fit, fit), plan.skips || fit == Unclear || fit == Conflicting
		}
	}
	return plan
}

// take puts x, which has the given index in the stored state, into the result if that lacks it.
func (plan *mergePlan) take(x section, index int) Fit {
	s, taken := plan.result, takenSection{stored: index, section: x}
	from := s.index(x.id)
	to := from + 1 // x takes the place of s[from:to]
	if from >= 0 {
		had := s[from]
		if fit := had.fitOfVersion(&x); fit != Missing {
			return fit
		}
		taken.had, x.start = &had, had.start
		x.addResets(had.resets...)
	} else {
		for to < len(s) && s[to].start <= x.start {
			to++
		}
		if from = to; from > 0 && (s[from-1].isOpen() || s[from-1].end >= x.start) {
			return s[from-1].fitOfConcurrent(&x)
		}
	}
	switch later := s[to:]; {
	case len(later) == 0, x.isOpaque() && x.end >= later[0].start:
		return Unclear
	case slices.ContainsFunc(later, func(l section) bool { return l.mayHaveMerged(&x) }),
		x.mixedFrom != 0 && x.end > later[0].start && taken.had == nil: // x went on meanwhile, and may have merged the later one
		return Conflicting
	}
	plan.result, plan.taken = slices.Replace(s, from, to, x), append(plan.taken, taken)
	return Missing
}

// fitOfVersion judges x, another version of s.
func (s *section) fitOfVersion(x *section) Fit {
	switch {
	case s.isOpen():
		return Unclear
	case x.version.rivals(s.version), x.version.Generation > s.version.Generation && s.end.Sub(x.end) > clockSlack:
		return s.fitOfConcurrent(x)
	case x.version.after(s.version):
		return Missing
	}
	return Included
}

func (s Sections) index(id uint64) int {
	return slices.IndexFunc(s, func(x section) bool { return x.id == id })
}

func (s *section) mayHaveMerged(x *section) bool { return s.mixedFrom != 0 && s.mixedFrom <= x.end }

// fitOfConcurrent judges a stored section that went on at the same time as s, as on the other side of a split.
func (s *section) fitOfConcurrent(x *section) Fit {
	if s.isOpaque() || x.isOpaque() || s.mayHaveMerged(x) {
		return Unclear
	}
	return Conflicting
}

// Capture returns a state that has these sections and no keys. It lets another node find their Fit.
func (s Sections) Capture(now Instant) *Capture {
	empty := state{sections: s}
	return CaptureOf(append(empty.encodeHead(now), 0))
}
