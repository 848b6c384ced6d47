package ownership

import (
	"math"
	"time"

	"github.com/overten/sluice/limiter"
)

// droppedCopy says which changes a dropped copy may lack. Its node may have become a holder elsewhere, and when the two
// meet, that one gets exactly what it lacks: otherwise the requests around the moment of the drop would count twice.
// For several dropped copies it describes the one that lacks most.
type droppedCopy struct {
	node         string          // of the copy that was dropped last
	acked        uint64          // the last change that it is known to have
	missingSince limiter.Instant // not after the first change that it lacks was decided; 0: not known
	until        limiter.Instant // when all those changes have expired. Limits that only calls bring may still count them
}

// maxDroppedLog is how many bytes of a partition's log are kept for a dropped copy.
const maxDroppedLog = 256 << 10

// rememberDropped records what the node of c lacks, whose copy the holder has just dropped. It keeps that, combined with earlier
// dropped copies, for the longest window and a minute, and for as long as that node stays away. This node must hold pt.
func (m *Machine) rememberDropped(pt *partition, c *copyProgress) {
	s := &m.merges.parts[pt.id]
	d := &droppedCopy{
		node: c.name, acked: c.acked, missingSince: pt.holding.log.oldestRequestAfter(c.acked, m.now),
		until: m.now.Add(m.LongestWindow + time.Minute),
	}
	if earlier := s.dropped; earlier != nil && !m.hasExpired(earlier) {
		d.acked, d.missingSince = min(d.acked, earlier.acked), min(d.missingSince, earlier.missingSince)
	}
	s.dropped = d
}

func (m *Machine) hasExpired(d *droppedCopy) bool { return m.now > d.until && m.reachable(d.node) }

// keepsForDropped reports whether a holder must log its changes for a dropped copy, or for the holder that it has replaced, and
// after which number it must keep them. Once they take more than maxDroppedLog it keeps none. seq is MaxUint64 then, with keeps
// true. This node must hold pt.
func (m *Machine) keepsForDropped(pt *partition) (seq uint64, keeps bool) {
	d, log := m.merges.parts[pt.id].dropped, &pt.holding.log
	switch {
	case m.keepsForParent(pt):
		return 0, true
	case d == nil || m.hasExpired(d):
		return 0, false
	case log.bytes > maxDroppedLog || !log.hasAllAfter(d.acked):
		return math.MaxUint64, true
	}
	return d.acked, true
}

// keepsForParent reports whether a holder must keep all changes of its generation, because the holder that it has replaced
// may go on with the state that this generation began with. After a handoff that is possible until there is a registered
// copy. The limits are those for a dropped copy.
func (m *Machine) keepsForParent(pt *partition) bool {
	h := pt.holding
	return pt.parent != (Position{}) && h.log.hasAllAfter(0) && !(pt.handedOver && h.hasRegisteredCopy()) &&
		h.log.bytes <= maxDroppedLog && m.now.Sub(pt.holdingBegan) <= m.LongestWindow+time.Minute
}

// oldestRequestAfter returns an instant that is not after any request that the changes after number seq
// count; now if there are no changes. It returns 0 if some came by a merge: those requests may be of any age. The log
// must have all changes after seq: see hasAllAfter.
func (l *changeLog) oldestRequestAfter(seq uint64, now limiter.Instant) limiter.Instant {
	oldest := now
	for _, s := range l.after(seq) {
		if s.Merged != (Position{}) {
			return 0
		}
		oldest = min(oldest, s.Since)
	}
	return oldest
}
