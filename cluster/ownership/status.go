package ownership

import (
	"slices"
	"time"
)

// Status summarizes, for operators, what a node holds and copies.
type Status struct {
	View          uint64        // id of the view; 0: there is none yet
	Members       int           // of the view
	EnoughMembers bool          // this node sees at least Config.MinMembers of them
	Owned         int           // partitions that this node should hold, by the view
	Held          int           // partitions that it holds,
	Waiting       int           // of these, those that it may not decide for at the moment,
	Uncopied      int           // and those without a registered copy
	InOneZone     int           // or with copies only in this node's zone, although another zone serves
	Copies        int           // complete copies of partitions that others hold
	Unmerged      int           // partitions with writes that the present holder may lack
	CopyLag       time.Duration // age of the oldest change that a registered copy has not acknowledged; 0: there is none
}

// Status returns how many members there are, and how many partitions this node should hold, holds and copies. All
// numbers are as of the latest event that the driver has reported. No other method of m may run at the same time.
func (m *Machine) Status() Status {
	s := Status{EnoughMembers: m.seesEnoughMembers()}
	if m.view != nil {
		s.View, s.Members = m.view.ID(), len(m.view.Members())
	}
	for i := range m.parts {
		pt := &m.parts[i]
		if pt.owned {
			s.Owned++
		}
		if m.isUnmerged(pt) {
			s.Unmerged++
		}
		switch {
		case pt.holding != nil:
			m.addHolding(&s, pt)
		case pt.hasCopy:
			s.Copies++
		}
	}
	return s
}

// addHolding adds one partition that this node holds to a summary.
func (m *Machine) addHolding(s *Status, pt *partition) {
	h := pt.holding
	s.Held++
	if h.permittedUntil <= m.now {
		s.Waiting++
	}
	elsewhere := func(c *copyProgress) bool { return c.registered && !m.view.SameZone(m.Name, c.name) }
	switch p := int(pt.id); {
	case !h.hasRegisteredCopy():
		s.Uncopied++
	case !slices.ContainsFunc(h.copies, elsewhere) && !m.view.SameZone(m.view.Owner(p), m.view.Successor(p)):
		s.InOneZone++
	}
	for _, c := range h.copies {
		if since, ok := h.log.oldestAfter(c.acked); ok && c.registered {
			s.CopyLag = max(s.CopyLag, m.now.Sub(since))
		}
	}
}

// Rounds returns how the rounds of this node have ended since it started.
func (m *Machine) Rounds() RoundCounts { return m.roundCounts }

// LostPartitions returns how often this node has begun with no state in place of one that was lost, since it
// started.
func (m *Machine) LostPartitions() uint64 { return m.losses.count }

// RestoredPartitions returns how often this node has begun a partition with a state from disk. Those that LostPartitions
// counts are not among them.
func (m *Machine) RestoredPartitions() uint64 { return m.disk.restoredCount }

// AwaitedMembers returns the other members that this node's files name and that it cannot reach; nil if it has no files yet.
// waits says that it keeps partitions from beginning until they come or Config.BootstrapAfter has passed. Without files it waits
// for members that it does not know. missing may be set though waits is false.
func (m *Machine) AwaitedMembers() (missing []string, waits bool) {
	for _, name := range m.disk.lastRun.Members {
		if name != m.Name && !m.reachable(name) {
			missing = append(missing, name)
		}
	}
	return missing, m.disk.awaitsHolders && m.awaitsMembers() && (m.disk.lastRun.Members == nil || missing != nil)
}
