package ownership

import (
	"cmp"
	"slices"

	"github.com/overten/sluice/limiter"
)

// A holder keeps its changes for nodes that are away: see dropped.go and fork.go. A machine that has died stays
// away for good, so all those logs together have a limit. When they exceed it, the largest are given up. The
// merge of such a partition then compares counts instead of adding them: see overlap.go.

// defaultMaxKeptLogs is the default of Config.MaxKeptLogs. A request takes 25 to 150 bytes for each of its counts.
const defaultMaxKeptLogs = 16 << 20

// maxLogShare is the largest part of the limit that one partition may take, because its log has to fit
// into one message.
const maxLogShare = 8

// reviewLogRoom sets how many bytes of its log a partition may keep until the next tick.
func (m *Machine) reviewLogRoom() {
	room := cmp.Or(m.MaxKeptLogs, defaultMaxKeptLogs)
	m.merges.maxLog = room / maxLogShare
	sizes := m.merges.logSizes[:0]
	total := 0
	for pt := range m.unsteady {
		if seq, keeps := m.keptLog(pt); keeps && pt.holding.log.hasAllAfter(seq) {
			sizes = append(sizes, m.keptBytes(pt))
			total += m.keptBytes(pt)
		}
	}
	if m.merges.logSizes = sizes; total <= room {
		return
	}
	slices.Sort(sizes)
	for _, largest := range slices.Backward(sizes) {
		m.merges.maxLog = min(m.merges.maxLog, largest-1)
		if total -= largest; total <= room {
			return
		}
	}
}

// keptLog is keepsForDropped for any partition.
func (m *Machine) keptLog(pt *partition) (seq uint64, keeps bool) {
	if pt.holding == nil {
		return 0, false
	}
	return m.keepsForDropped(pt)
}

// keptBytes returns about how much memory the changes of pt take. This node must hold it.
func (m *Machine) keptBytes(pt *partition) int {
	return pt.holding.log.bytes + m.merges.parts[pt.id].fork.bytes
}

// logFits reports whether pt, which this node holds, may keep its changes for another side. If not, it notes the time.
func (m *Machine) logFits(pt *partition) bool {
	fits := m.keptBytes(pt) <= m.merges.maxLog
	if !fits {
		m.merges.lastOverflow = m.now
	}
	return fits
}

// LastLogOverflow returns when this node last gave up changes that it had kept for a missing node, or
// 0 if it never has.
func (m *Machine) LastLogOverflow() limiter.Instant { return m.merges.lastOverflow }
