package ownership

import (
	"math"
	"slices"

	"github.com/overten/sluice/limiter"
)

// When a holder drops a copy or replaces a holder, the silent node may go on with the same state on the
// other side of a split. The state has then forked. Whichever side yields later can only have its requests
// added if it has all its changes since the fork. Partitions also move within a side, so a handoff passes
// those changes on, for as long as the silent nodes stay away and the changes fit: see logroom.go.

// A fork is what a holder knows of another side that may go on with an earlier version of its state.
type fork struct {
	away     []string        // the nodes that may be on that side
	lastAway limiter.Instant // when one of them was last unreachable
	logs     []GenerationLog // the changes of earlier holders since the fork, the oldest first
	bytes    int             // about how much memory they take
}

const maxForkLogs = 8

// silentPeers returns the nodes that may still run, but that this one doesn't reach.
func (m *Machine) silentPeers() (names []string) {
	for name, p := range m.peers {
		if !p.ended && !m.reachable(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// mayBeForked reports whether the state of pt, which this node holds, may still meet its other side. It
// forgets the fork if not.
func (m *Machine) mayBeForked(pt *partition) bool {
	f := &m.merges.parts[pt.id].fork
	if len(f.away) == 0 {
		return false
	}
	if !m.reachesAll(f.away, func(*peer) bool { return true }) {
		f.lastAway = m.now
	}
	if m.now.Sub(f.lastAway) > rejoinTime || !pt.holding.log.hasAllAfter(0) || !m.logFits(pt) {
		*f = fork{}
	}
	return len(f.away) > 0
}

// passOnFork adds the changes since a fork to the commit with which this node is about to end its holding.
func (m *Machine) passOnFork(pt *partition, c *HandoffCommit) {
	if seq, keeps := m.keepsForDropped(pt); !keeps || seq == math.MaxUint64 {
		return
	}
	f := &m.merges.parts[pt.id].fork
	away := slices.DeleteFunc(slices.Concat(f.away, pt.holding.dropped), m.reachable)
	if len(away) > 0 && len(f.logs) < maxForkLogs {
		slices.Sort(away)
		c.Away, c.Logs = slices.Compact(away), append(slices.Clone(f.logs), pt.generationLog())
	}
}

// takeOverFork keeps what passOnFork has added to the commit of p, by which this node has become the holder.
func (m *Machine) takeOverFork(pt *partition, p *peer, c *HandoffCommit) {
	f := fork{away: c.Away, lastAway: m.now, logs: slices.Clone(c.Logs)}
	for i := range f.logs {
		f.logs[i].Shift += p.clockOffset.upperBound()
		for _, s := range f.logs[i].Changes {
			f.bytes += s.size()
		}
	}
	m.merges.parts[pt.id].fork = f
}

// generationLog returns the changes that the log of pt has. This node must hold pt.
func (pt *partition) generationLog() GenerationLog {
	log := &pt.holding.log
	l := GenerationLog{Gen: pt.gen, Parent: pt.parent, First: log.last + 1, Last: log.last, Changes: slices.Clone(log.segments)}
	if len(l.Changes) > 0 {
		l.First = l.Changes[0].First
	}
	return l
}

// request returns a merge request with just these changes.
func (l *GenerationLog) request() *MergeRequest {
	r := &MergeRequest{Gen: l.Gen, First: l.First, Last: l.Last, Changes: l.Changes}
	if l.First == 1 && l.Parent != (Position{}) {
		r.Versions = []Position{l.Parent}
	}
	return r
}
