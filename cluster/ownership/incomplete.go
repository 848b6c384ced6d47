package ownership

import (
	"slices"
	"time"
)

// This file tells operators which partitions lack counts from before a stop. It changes no decision. The names of the missing nodes
// are kept in the partitions' sections, so they survive handoffs and restarts.

// missingDisks returns the other members that this node's files name, and that it doesn't hear with files of their own.
func (m *Machine) missingDisks() []string {
	return slices.DeleteFunc(slices.Clone(m.disk.lastRun.Members), func(name string) bool {
		return name == m.Name || m.reachable(name) && m.peers[name].heartbeat.HasFiles
	})
}

// lacks reports whether pt, which this node holds, may lack counts that would still matter, and whose disks may have them.
func (m *Machine) lacks(pt *partition) (lacks bool, awaited []string) {
	return m.Store.Sections(pt.id).Lacks(m.now.Add(-m.LongestWindow))
}

// reviewAwaited notes, once a second, which of the missing nodes have come back.
func (m *Machine) reviewAwaited() {
	if m.Files == nil || m.now.Sub(m.disk.awaitedReviewed) < time.Second {
		return
	}
	m.disk.awaitedReviewed = m.now
	for i := range m.parts {
		pt := &m.parts[i]
		if pt.role() != roleHolder {
			continue
		}
		_, awaited := m.lacks(pt)
		for _, name := range awaited {
			if hasFiles, back := m.isBack(name); back {
				m.Store.StopAwaiting(pt.id, name, hasFiles, m.now)
			}
		}
	}
}

// isBack reports whether the named node runs, and if so whether it has found files of an earlier process.
func (m *Machine) isBack(name string) (hasFiles, back bool) {
	if name == m.Name {
		return m.disk.lastRun.Members != nil, true
	}
	if !m.reachable(name) {
		return false, false
	}
	h := &m.peers[name].heartbeat
	return h.HasFiles, h.View != 0
}

// IncompletePartitions returns how many of the partitions that this node holds may lack counts that would still matter, because
// they began without the disk of some node. missing names those nodes, as far as they are known and have not come back.
func (m *Machine) IncompletePartitions() (n int, missing []string) {
	for i := range m.parts {
		if pt := &m.parts[i]; pt.holding != nil {
			if lacks, awaited := m.lacks(pt); lacks {
				n, missing = n+1, append(missing, awaited...)
			}
		}
	}
	slices.Sort(missing)
	return n, slices.Compact(missing)
}
