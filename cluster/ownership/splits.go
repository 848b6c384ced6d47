package ownership

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A node can't tell a member that has died from one that goes on deciding behind a broken link. So whenever
// it loses contact with a member, it notes a split in each partition that it holds. The store then
// remembers the leases that are open: see limiter/split.go. A split ends when its nodes have been back
// for long enough to merge.
//
// A partition is idle from the beginning of a split until a request changes it. That decides who goes on:
//
//	A holder that may decide doesn't yield to a later generation that is idle.
//
// It renews its holding instead, as for a shorter history. So a node that was cut off and got no calls has nothing
// to merge, and never decides with its outdated counts. The rule only saves work and time. If it is applied with
// outdated news, or not at all, the merge has the same result.

// A splitKeeper is a Store that remembers leases during a split, as limiter.Table does.
type splitKeeper interface {
	BeginSplit(p limiter.PartitionID, away []string, recent []limiter.Changes, began, now limiter.Instant)
	EndSplit(p limiter.PartitionID, number uint64, now limiter.Instant)
	Splits(p limiter.PartitionID) []limiter.Split
	Decisions(p limiter.PartitionID) uint64
}

// splits is what this node knows of its contact with other nodes.
type splits struct {
	store        splitKeeper // nil if the Store is none
	parts        []splitState
	heardSince   map[string]limiter.Instant // the nodes that were reachable at the last tick
	anyDue       bool
	lastReviewed limiter.Instant
}

// splitState is the same for one partition.
type splitState struct {
	due       []string        // the nodes of a split that has to be noted once the partition takes changes
	idle      bool            // this node's holding is idle, unless the store's Decisions
	decisions uint64          // differ from these
	idleGen   Generation      // of another node, which was last reported as idle
	copySince limiter.Instant // when this node's copy began to follow its generation
}

const (
	// splitEndsAfter is how long the nodes of a split must have been back before it ends.
	splitEndsAfter = 2 * rejoinTime
	// maxSplitsPerTick keeps a tick short, because noting a split takes time for each lease.
	maxSplitsPerTick = 128
)

// reviewSplits notes and ends splits. Tick calls it.
func (m *Machine) reviewSplits() {
	if m.splits.store == nil || m.disk.stopped {
		return
	}
	if lost := m.updateContacts(); len(lost) > 0 {
		m.scheduleSplits(lost)
	}
	if m.splits.anyDue {
		m.beginDueSplits()
	}
	if m.now.Sub(m.splits.lastReviewed) >= time.Second {
		m.splits.lastReviewed = m.now
		m.endSplits()
	}
}

// updateContacts returns the nodes that have fallen silent since the last call.
func (m *Machine) updateContacts() (lost []string) {
	for name := range m.splits.heardSince {
		if m.reachable(name) {
			continue
		}
		delete(m.splits.heardSince, name)
		if p := m.peers[name]; p != nil && !p.ended && (!p.heartbeat.Draining || len(p.heartbeat.Held) > 0) {
			lost = append(lost, name)
		}
	}
	for name := range m.peers {
		if _, ok := m.splits.heardSince[name]; !ok && m.reachable(name) {
			m.splits.heardSince[name] = m.now
		}
	}
	return lost
}

// scheduleSplits makes a split due in the partitions that this node holds.
func (m *Machine) scheduleSplits(away []string) {
	for i := range m.parts {
		if s := &m.splits.parts[i]; m.parts[i].holding != nil {
			s.due = append(s.due, away...)
		}
	}
	m.splits.anyDue = true
}

// beginDueSplits notes the next splits that are due.
func (m *Machine) beginDueSplits() {
	m.splits.anyDue = false
	begun := 0
	for i := range m.parts {
		switch pt, s := &m.parts[i], &m.splits.parts[i]; {
		case len(s.due) == 0:
		case pt.holding == nil:
			s.due = nil
		case pt.role() == roleFrozen || begun == maxSplitsPerTick:
			m.splits.anyDue = true
		default:
			m.logChanges(pt)
			m.beginSplit(pt, s.due, m.now)
			m.logChanges(pt)
			m.sendToCopies(pt)
			s.due = nil
			begun++
		}
	}
}

// beginSplit notes a split in pt, which this node holds. It sorts away, and keeps it.
func (m *Machine) beginSplit(pt *partition, away []string, began limiter.Instant) {
	isFirst := m.isAnyAway(away) && !m.isSplit(pt)
	s, idle := &m.splits.parts[pt.id], isFirst || m.isIdle(pt)
	slices.Sort(away)
	recent := pt.holding.log.since(m.now.Add(-2 * FailoverTimeout))
	m.splits.store.BeginSplit(pt.id, slices.Compact(away), recent, began, m.now)
	s.idle, s.decisions = idle, m.splits.store.Decisions(pt.id)
}

func (m *Machine) isAnyAway(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return !m.reachable(name) })
}

// isSplit reports whether pt has a split with a node that is still away.
func (m *Machine) isSplit(pt *partition) bool {
	lasts := func(s limiter.Split) bool { return m.isAnyAway(s.Away) }
	return m.splits.store != nil && slices.ContainsFunc(m.splits.store.Splits(pt.id), lasts)
}

// beginSplitOfHolding notes a split in a partition that this node has just begun to hold, if nodes are missing. A
// node that begins with nothing may never have heard of the other side, so its split needs no names.
func (m *Machine) beginSplitOfHolding(pt *partition) {
	m.splits.parts[pt.id] = splitState{}
	isRenewal := pt.handedOver && pt.parent.Gen.Name == m.Name
	if m.splits.store == nil || isRenewal {
		return
	}
	away, hasParent, began := m.silentPeers(), pt.parent != Position{}, m.now
	switch {
	case !hasParent:
		away = append(away, m.missingDisks()...)
	case !pt.handedOver: // no lease has expired in the copy since it last heard of its holder
		began = max(pt.lastDecided, m.now.Add(-limiter.MaxTTL), 1)
	}
	if len(away) > 0 || !hasParent && m.disk.parts[pt.id].restored == 0 {
		m.beginSplit(pt, away, began)
	}
}

// isFromOtherSide reports whether this node's copy of pt is still as it was during a split from the named node.
func (m *Machine) isFromOtherSide(pt *partition, name string) bool {
	since, isBack := m.splits.heardSince[name]
	if m.splits.store == nil || isBack && m.splits.parts[pt.id].copySince >= since {
		return false
	}
	hasName := func(s limiter.Split) bool { return slices.Contains(s.Away, name) }
	return slices.ContainsFunc(m.splits.store.Splits(pt.id), hasName)
}

// endSplits ends the splits whose nodes are back, and those that are older than any window.
func (m *Machine) endSplits() {
	for i := range m.parts {
		pt := &m.parts[i]
		if pt.role() != roleHolder || m.merges.parts[i].merging != nil {
			continue
		}
		for _, split := range m.splits.store.Splits(pt.id) {
			if m.isOver(split) {
				m.splits.store.EndSplit(pt.id, split.Number, m.now)
				m.splits.parts[i].idle = false
				m.logChanges(pt)
				m.sendToCopies(pt)
			}
		}
	}
}

func (m *Machine) isOver(split limiter.Split) bool {
	if len(split.Away) == 0 {
		return m.now.Sub(split.Began) > limiter.MaxTTL
	}
	calmSince := split.Began
	for _, name := range split.Away {
		since, isBack := m.splits.heardSince[name]
		if !isBack && name != m.Name {
			return m.now.Sub(split.Began) > limiter.MaxPer
		}
		calmSince = max(calmSince, since)
	}
	return m.now.Sub(calmSince) > splitEndsAfter
}

// isIdle reports whether no request has changed pt, which this node holds, since its split began.
func (m *Machine) isIdle(pt *partition) bool {
	s := &m.splits.parts[pt.id]
	s.idle = s.idle && m.splits.store.Decisions(pt.id) == s.decisions
	return s.idle
}

// takeOverIdle continues what the previous holder knew, after a handoff.
func (m *Machine) takeOverIdle(pt *partition, idle bool) {
	if s := &m.splits.parts[pt.id]; m.splits.store != nil {
		s.idle, s.decisions = idle, m.splits.store.Decisions(pt.id)
	}
}

// latestIsIdle reports whether the latest generation of pt is idle, as far as this node knows.
func (m *Machine) latestIsIdle(pt *partition) bool {
	if pt.holding != nil && pt.gen == pt.latestGen {
		return m.isIdle(pt)
	}
	return pt.hasBegun() && m.splits.parts[pt.id].idleGen == pt.latestGen
}

// learnIdle records what a message says of the generation g. It must be called before learnHistory.
func (m *Machine) learnIdle(pt *partition, g Generation, idle bool) {
	switch s := &m.splits.parts[pt.id]; {
	case pt.latestGen.After(g):
	case idle:
		s.idleGen = g
	case !m.isRenewing(pt): // the other holder has been told to stop by then
		s.idleGen = Generation{}
	}
}

// outranksIdle reports whether this node should go on holding pt although a later generation exists,
// because that one is idle and has no longer history.
func (m *Machine) outranksIdle(pt *partition) bool {
	h := &m.histories[pt.id]
	decides := pt.holding != nil && (pt.holding.permittedUntil > m.now || m.isRenewing(pt))
	return decides && m.latestIsIdle(pt) && !m.reachesFurther(h.latestBegan, h.began)
}
