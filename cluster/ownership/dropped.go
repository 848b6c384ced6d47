package ownership

import (
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// droppedCopy says which changes a dropped copy may lack. Its node may have become a holder elsewhere, and when the two
// meet, that one gets exactly what it lacks: otherwise the requests around the moment of the drop would count twice.
// For several dropped copies it describes the one that lacks most.
type droppedCopy struct {
	acked     uint64          // the last change that it is known to have
	until     limiter.Instant // when all those changes have expired. Limits that only calls bring may still count them
	lastAcked uint64          // acked of the copy that was dropped last
}

// rememberDropped records what the node of c lacks, whose copy the holder is about to list as dropped. This node must hold pt.
func (m *Machine) rememberDropped(pt *partition, c *copyProgress) {
	s := &m.merges.parts[pt.id]
	d := &droppedCopy{acked: c.acked, lastAcked: c.acked, until: m.now.Add(m.LongestWindow + time.Minute)}
	if m.hasDroppedCopy(pt) {
		d.acked = min(d.acked, s.dropped.acked)
	}
	s.dropped = d
}

// hasDroppedCopy reports whether a dropped copy may still exist, and matter. It does for the longest window and a minute, and
// for as long as its node stays away. This node must hold pt.
func (m *Machine) hasDroppedCopy(pt *partition) bool {
	d, nodes := m.merges.parts[pt.id].dropped, pt.holding.dropped
	isAway := func(name string) bool { return !m.reachable(name) }
	return d != nil && len(nodes) > 0 && (m.now <= d.until || slices.ContainsFunc(nodes, isAway))
}

// keepsForDropped reports whether a holder must log its changes for a dropped copy, or for the holder that it has replaced, and
// after which number it must keep them. Once they no longer fit, it keeps only those for the copy that was
// dropped last, and then none. seq is MaxUint64 then, with keeps true. This node must hold pt.
func (m *Machine) keepsForDropped(pt *partition) (seq uint64, keeps bool) {
	d, log := m.merges.parts[pt.id].dropped, &pt.holding.log
	switch {
	case m.keepsForParent(pt):
		return 0, true
	case !m.hasDroppedCopy(pt):
		return 0, false
	case log.hasAllAfter(d.acked) && m.logFits(pt):
		return d.acked, true
	case log.hasAllAfter(d.lastAcked) && (m.logFits(pt) || log.segments[0].Last <= d.lastAcked):
		return d.lastAcked, true
	}
	return math.MaxUint64, true
}

// keepsForParent reports whether a holder must keep all changes of its generation. It must while its state may have forked,
// and until it has a registered copy. Until then the holder that it has replaced can take the partition back, with the state
// that this generation began with. The limits are those for a dropped copy.
func (m *Machine) keepsForParent(pt *partition) bool {
	h := pt.holding
	return m.mayBeForked(pt) || pt.parent != (Position{}) && h.log.hasAllAfter(0) && !h.hasRegisteredCopy() &&
		m.now.Sub(pt.holdingBegan) <= m.LongestWindow+time.Minute && m.logFits(pt)
}
