package ownership

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// This file tells operators which partitions lack counts from before a stop. It changes no decision. The names of the missing nodes
// are kept in the partitions' sections, so they survive handoffs and restarts.

// LateCounts says how many partitions have had to do with a missing disk, since this node started.
type LateCounts struct {
	Awaiting uint64 // it began them while a disk was missing
	Merged   uint64 // it merged a state from a disk that came late
	Missed   uint64 // it held them when it turned out that a missing disk won't come
	Lost     uint64 // of those, the ones for which that was true of two disks, as many as have a partition, or no disk had it
	Dropped  uint64 // the holder could not use the state on this node's disk, and may lack its hits
	Unstored uint64 // it began them empty, although every former member had come back with its files
}

// LateCounts returns them as of the latest event.
func (m *Machine) LateCounts() LateCounts { return m.disk.lateCounts }

// LastBeginning returns the latest instant at which a partition began, empty or from a disk. It
// considers only the holders that this node found after its start, and only if it has Files. It is 0
// if all partitions have been served without interruption for the longest window. final says that
// every partition has had a holder, so that last won't change any more.
func (m *Machine) LastBeginning() (last limiter.Instant, final bool) {
	last = m.disk.lastBeginning
	for i := 0; m.disk.awaitsHolders && i < len(m.parts); i++ {
		last = max(last, m.histories[i].latestBegan)
	}
	return last, !m.disk.awaitsHolders
}

// beginSection starts the section of the generation that this node has just begun.
func (m *Machine) beginSection(pt *partition, awaited []string) {
	if m.Store.BeginSection(pt.id, pt.gen.hash(), awaited, m.now); len(awaited) > 0 {
		m.disk.lateCounts.Awaiting++
	}
}

// noteMissed notes that so many of the disks that may have had pt won't come.
func (m *Machine) noteMissed(pt *partition, disks int) {
	d := &m.disk.parts[pt.id]
	if d.missed == 0 {
		m.disk.lateCounts.Missed++
	}
	if d.missed < holderAndCopy && d.missed+disks >= holderAndCopy {
		m.disk.lateCounts.Lost++
	}
	d.missed, d.missedAt = d.missed+disks, m.now
}

// holderAndCopy is how many disks have the newest state of a partition, unless the nodes were stopped one by one.
const holderAndCopy = 2

// missingDisks returns the other members that this node's files name, and that it doesn't hear with files of their own.
func (m *Machine) missingDisks() []string {
	return slices.DeleteFunc(slices.Clone(m.disk.lastRun.Members), func(name string) bool {
		return name == m.Name || m.reachable(name) && m.peers[name].heartbeat.HasFiles
	})
}

// awaited returns the nodes whose disks may have counts that pt lacks, and that would still matter. This node must hold pt.
func (m *Machine) awaited(pt *partition) []string {
	nodes := m.Store.Sections(pt.id).Awaited(m.now.Add(-m.LongestWindow))
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// ForgetDisk ends the wait for the disk of a node that is gone for good, as if that node had come back
// without its files. If it brings them after all, they are still merged. Every member must be told,
// because each ends the wait only for the partitions that it holds, now or later.
//
// ForgetDisk reports whether this node knows the name from its files or its partitions.
func (m *Machine) ForgetDisk(now limiter.Instant, name string) (known bool) {
	m.advanceClock(now)
	known = slices.Contains(m.disk.forgotten, name)
	if !known && m.mayAwait(name) {
		known, m.disk.forgotten = true, append(m.disk.forgotten, name)
	}
	m.endWaits()
	return known
}

// mayAwait reports whether a partition that this node has, or may yet begin, lacks the named node's disk.
func (m *Machine) mayAwait(name string) bool {
	for i := range m.parts {
		if slices.Contains(m.Store.Sections(m.parts[i].id).Awaited(0), name) {
			return true
		}
	}
	return slices.Contains(m.disk.lastRun.Members, name)
}

// reviewAwaited calls endWaits once a second.
func (m *Machine) reviewAwaited() {
	if m.now.Sub(m.disk.awaitedReviewed) >= time.Second {
		m.disk.awaitedReviewed = m.now
		m.endWaits()
	}
}

// endWaits notes which of the missing nodes have come back or were forgotten.
func (m *Machine) endWaits() {
	m.disk.forgotten = slices.DeleteFunc(m.disk.forgotten, func(name string) bool {
		_, back := m.isBack(name)
		return back
	})
	for i := range m.parts {
		pt := &m.parts[i]
		if pt.role() != roleHolder {
			continue
		}
		for _, name := range m.awaited(pt) {
			offers, back := m.isBack(name)
			if !back && !slices.Contains(m.disk.forgotten, name) {
				continue
			}
			if m.Store.StopAwaiting(pt.id, name, m.now); !offers || !back {
				m.noteMissed(pt, 1)
			}
		}
	}
}

// isBack reports whether the named node runs, and if so whether it offers the files of an earlier process.
func (m *Machine) isBack(name string) (offers, back bool) {
	if name == m.Name {
		return m.disk.lastRun.Members != nil, true
	}
	if !m.reachable(name) {
		return false, false
	}
	h := &m.peers[name].heartbeat
	return h.HasFiles, h.View != 0
}

// IncompletePartitions returns how many partitions may lack counts that would still matter, because they began without the disk of
// a node. These are the ones that this node holds while that node is missing, and those that it held when the node came back without
// the disk or was forgotten. missing names the nodes that have not come back.
func (m *Machine) IncompletePartitions() (n int, missing []string) {
	for i := range m.parts {
		var awaited []string
		if pt := &m.parts[i]; pt.holding != nil {
			awaited = m.awaited(pt)
		}
		if d := &m.disk.parts[i]; len(awaited) > 0 || d.missed > 0 && m.now.Sub(d.missedAt) < m.LongestWindow {
			n, missing = n+1, append(missing, awaited...)
		}
	}
	slices.Sort(missing)
	return n, slices.Compact(missing)
}
