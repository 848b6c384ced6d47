package ownership

import (
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// This file decides whether the holder may already have requests that another node asks it to merge.
// limiter/mergeoverlap.go then keeps the higher count instead of adding.
//
// A state has a request for one of three reasons, and each is recorded in its own way:
//
//	it has the request's generation, up to some change   the versions list that
//	the request was on a disk                            a closed section ends after the request
//	it came with a merge that the versions don't list    unlistedUntil is after the request
//
// So the holder lacks a request if the versions lack it, and it is later than both instants. Unlisted
// merges are those that are under way or were given up, and those that bring more than one generation,
// because copies are told of only one.
//
// Only the changes that holders made themselves, and a state that began empty or from a disk, can pass this test.
// What a node has merged from others is never added a second time, unless the versions skip it anyway.

// overlapMargin covers the error of an instant that another node has sent.
const overlapMargin = 100 * time.Millisecond

// always is a limiter.Overlap.Until that rules nothing out.
const always = limiter.Instant(math.MaxInt64)

// lacksAllChanges reports whether the state of pt is known to have none of the changes in r that its
// versions lack. offset converts the sender's instants.
func (m *Machine) lacksAllChanges(pt *partition, r *MergeRequest, offset time.Duration) bool {
	missing := m.missingSegments(pt, r)
	if len(missing) == 0 {
		return true
	}
	known := max(m.merges.parts[pt.id].unlistedUntil, m.Store.Sections(pt.id).End())
	return missing[0].Since.Add(missing[0].shift+offset-overlapMargin) > known && !slices.ContainsFunc(missing, missingSegment.isMerged)
}

// needsWhole reports whether r can't be merged without the sender's whole state.
func (m *Machine) needsWhole(pt *partition, r *MergeRequest, offset time.Duration) bool {
	return !r.hasWhole() && !r.hasState() && !m.lacksAllChanges(pt, r, offset)
}

// An overlap is what a merge under way knows of the requests that both states have.
type overlap struct {
	until    limiter.Instant // for limiter.Overlap
	isListed bool            // the request brings only changes of its own generation

	// describeOverlap sets these.
	hasBegun       bool
	takesSections  bool            // an offered state is merged by its sections
	unlistedBefore limiter.Instant // the partition's unlistedUntil before the first batch
}

func (m *Machine) overlapOf(pt *partition, r *MergeRequest) overlap {
	o := overlap{until: m.overlapUntil(pt, r)}
	switch {
	case r.hasWhole():
	case r.hasState():
		o.isListed = r.First == 0 && len(r.Versions) == 0 && !r.HasUnlisted
	default:
		o.isListed = !slices.ContainsFunc(m.missingSegments(pt, r), func(s missingSegment) bool { return s.isMerged() || s.gen != r.Gen })
	}
	return o
}

// overlapUntil returns up to when the state of pt may have the requests of the state in r.
func (m *Machine) overlapUntil(pt *partition, r *MergeRequest) limiter.Instant {
	s := &m.merges.parts[pt.id]
	isShared := func(p Position) bool {
		_, known := s.versions.of(p.Gen)
		return known || p.Gen == pt.gen
	}
	if r.First > 0 || r.HasUnlisted || isShared(Position{Gen: r.Gen}) || slices.ContainsFunc(r.Versions, isShared) {
		return always
	}
	return s.unlistedUntil.Add(overlapMargin)
}

// describeOverlap tells the store how to merge the decoded state of g. It must be called before the first batch.
func (m *Machine) describeOverlap(pt *partition, g *merging) {
	g.hasBegun, g.unlistedBefore = true, m.merges.parts[pt.id].unlistedUntil
	sections := g.other.Sections()
	if g.whole != nil {
		sections = g.whole.Sections()
	}
	fit := m.Store.Sections(pt.id).Fit(sections)
	switch {
	case g.offer != nil:
		g.other.MarkStored()
		if g.takesSections = fit == limiter.Missing || !m.mayLackOffered(pt, g.offer, sections); g.takesSections {
			return
		}
		g.other.SetOverlap(m.offerOverlap(pt, g.offer, sections, fit))
		g.versions = []Position{g.offer.Position}
	default:
		diverged := m.Store.Sections(pt.id).Skips(sections) && !m.hasVersion(pt, sections.LastVersion())
		g.other.SetOverlap(limiter.Overlap{Until: g.until, Diverged: diverged, Whole: g.whole})
	}
	g.isListed = g.isListed && sections.End() == 0
}

// offerOverlap describes what the state of pt may have of an offered state whose sections it can't take.
func (m *Machine) offerOverlap(pt *partition, o *Offer, sections limiter.Sections, fit limiter.Fit) limiter.Overlap {
	s := &m.merges.parts[pt.id]
	_, isKnown := s.versions.of(o.Position.Gen) // but not up to that position
	// isKnown shows no divergence, because an older disk of the same generation may have been compared first.
	overlap := limiter.Overlap{Until: s.unlistedUntil.Add(overlapMargin), Diverged: fit != limiter.Included}
	// A section has the id of its first generation.
	if isKnown || slices.ContainsFunc(s.versions, func(p Position) bool { return p.Gen.hash() == sections.LastID() }) {
		overlap.Until = always
	}
	return overlap
}

// mayLackOffered reports whether pt may be missing long-window counts or settled costs that are in an
// offered state. This node must hold pt.
func (m *Machine) mayLackOffered(pt *partition, o *Offer, sections limiter.Sections) bool {
	v := sections.LastVersion()
	return o.needsComparing() && !m.hasVersion(pt, v) && !m.Store.Sections(pt.id).Has(v)
}

// hasVersion reports whether the versions of pt, which this node holds, list all changes up to v.
func (m *Machine) hasVersion(pt *partition, v limiter.Version) bool {
	return v.Holder == pt.gen.hash() || m.merges.parts[pt.id].versions.include(v)
}
