package ownership

import (
	"slices"

	"github.com/overten/sluice/limiter"
)

// A Route says which node decides for a partition, as far as this node knows.
type Route struct {
	Holder string          // the node that holds it; "" if none is known
	Held   bool            // this node holds it, but may decide only before Until
	Gen    Generation      // of the holder
	Until  limiter.Instant // while Held: this node may decide before this instant
	Began  limiter.Instant // when this node's latest holding began, even if it has ended
	// Replicated is set while Held: every registered copy has all changes up to this number. Without a
	// registered copy it is the highest number there is.
	Replicated uint64
	// HandedOver is the number of this node's latest generation if that has just ended with a handoff, which
	// loses no change. It is 0 otherwise, and again once this node's copy follows the next holder.
	HandedOver uint64
}

// Route returns which node decides for a partition, as far as this node knows. p must be below
// Config.Partitions.
func (m *Machine) Route(p limiter.PartitionID) Route {
	pt := &m.parts[p]
	r := Route{Holder: pt.holder.name, Gen: pt.holder.gen, Began: pt.holdingBegan}
	if pt.commit != nil {
		r.HandedOver = pt.commit.Position.Gen.Number
	}
	if h := pt.holding; h != nil {
		r.Holder, r.Held, r.Gen, r.Until, r.Replicated = m.Name, true, pt.gen, h.permittedUntil, h.replicated()
		return r
	}
	if r.Holder == "" && pt.commit != nil {
		r.Holder = pt.commit.to
	}
	return r
}

// HolderDecided returns when the holder that this node's copy of p follows may have decided last, or 0 if
// this node has no copy. If the copy becomes the holder, it prolongs no lease that had expired by then.
func (m *Machine) HolderDecided(p limiter.PartitionID) limiter.Instant {
	if pt := &m.parts[p]; pt.role() == roleCopy {
		return pt.lastDecided
	}
	return 0
}

// replicated returns the number of the last change that every registered copy has. Without a registered copy
// that is the highest number there is.
func (h *holding) replicated() uint64 {
	last := ^uint64(0)
	for _, c := range h.copies {
		if c.registered {
			last = min(last, c.acked)
		}
	}
	return last
}

// TakeChangedRoutes calls each for every partition whose Route may have changed since the last call, in more than
// Replicated or Until. A permit that begins or is withdrawn is reported; one that is renewed in time, or expires by
// itself, is not. each may call Route, but must report no event to the machine.
func (m *Machine) TakeChangedRoutes(each func(limiter.PartitionID)) {
	for _, id := range m.outbox.changedRoutes {
		m.parts[id].routeChanged = false
		each(id)
	}
	m.outbox.changedRoutes = m.outbox.changedRoutes[:0]
}

// TakeReplicated calls each for every partition whose Route may have a higher Replicated than at the last
// call. Under load that is most of them, each time. each may call Route, but must report no event to the
// machine.
func (m *Machine) TakeReplicated(each func(limiter.PartitionID)) {
	for _, id := range m.outbox.replicated {
		m.parts[id].replicatedMore = false
		each(id)
	}
	m.outbox.replicated = m.outbox.replicated[:0]
}

// RegisteredCopies returns the sorted names of the nodes that have a registered copy of a partition. It returns nil if there are
// none, or if this node does not hold the partition.
func (m *Machine) RegisteredCopies(p limiter.PartitionID) []string {
	var names []string
	if h := m.parts[p].holding; h != nil {
		for _, c := range h.copies {
			if c.registered {
				names = append(names, c.name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// CopyIsLeaving reports whether this node holds a partition and wants the node copyAt to delete its copy. It
// is false once that node has answered that the copy is gone.
func (m *Machine) CopyIsLeaving(p limiter.PartitionID, copyAt string) bool {
	h := m.parts[p].holding
	if h == nil {
		return false
	}
	c := h.findCopy(copyAt)
	return c != nil && c.leaving
}

// CountPartitions returns how many partitions this node holds, and of how many others it has a complete copy.
// A node that drains has nothing to lose when both are 0 and HasUnmergedWrites is false.
func (m *Machine) CountPartitions() (held, copies int) {
	for i := range m.parts {
		switch pt := &m.parts[i]; {
		case pt.holding != nil:
			held++
		case pt.hasCopy:
			copies++
		}
	}
	return held, copies
}

// HasUnmergedWrites reports whether this node keeps admitted requests that the present holder of their
// partition may lack, and has not acknowledged yet. They are lost if the node ends.
func (m *Machine) HasUnmergedWrites() bool {
	for i := range m.parts {
		if m.isUnmerged(&m.parts[i]) {
			return true
		}
	}
	return false
}

func (m *Machine) isUnmerged(pt *partition) bool {
	return m.merges.parts[pt.id].unmerged != nil || m.hasWantedOffer(pt.id)
}
