package ownership

import (
	"maps"
	"slices"
)

// This file tells operators which partitions lack counts from before a stop. It changes no decision.

// absentDisks has the other members that this node's files name, until they are heard with files of their own. The value is true
// once a member has come back without them: whatever files it has later are new.
type absentDisks map[string]bool

func (m *Machine) expectDisks() {
	m.disk.absent = make(absentDisks)
	for _, name := range m.disk.lastRun.Members {
		if name != m.Name {
			m.disk.absent[name] = false
		}
	}
}

func (a absentDisks) hear(name string, h *Heartbeat) {
	switch lost, absent := a[name]; {
	case !absent || lost:
	case h.HasFiles:
		delete(a, name)
	default:
		a[name] = true
	}
}

// IncompletePartitions returns how many partitions lack counts that would still matter, or may lack them. These are the ones that
// this node holds and that began empty although they had counts, and those that it began from its disk as long as other disks
// are missing, which may have newer counts. missing names the members of those disks.
func (m *Machine) IncompletePartitions() (n int, missing []string) {
	for i := range m.parts {
		since := m.disk.parts[i].beganInDoubt
		if len(m.disk.absent) == 0 {
			since = 0
		}
		if pt := &m.parts[i]; pt.holding != nil {
			since = max(since, m.Store.Sections(pt.id).IncompleteSince())
		}
		if since > 0 && m.now.Sub(since) < m.LongestWindow {
			n++
		}
	}
	return n, slices.Sorted(maps.Keys(m.disk.absent))
}
