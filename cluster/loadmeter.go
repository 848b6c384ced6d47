package cluster

import (
	"time"

	"github.com/overten/sluice/cluster/internal/sickness"
	"github.com/overten/sluice/internal/process/cpu"
	"github.com/overten/sluice/limiter"
)

// rejectionCountsFor is how long a node counts as overloaded after it has rejected a forwarded call.
const rejectionCountsFor = time.Second

// A loadMeter finds out whether the node could take more work. It is for one goroutine.
type loadMeter struct {
	node       *Node
	cpu        cpu.Meter
	joined     bool
	rejected   uint64
	rejectedAt limiter.Instant
}

func (m *loadMeter) read() sickness.Load {
	m.joined = m.joined || m.holdsItsShare()
	load := sickness.Load{Joining: !m.joined, Overloaded: m.isOverloaded(), Memory: m.memory()}
	if m.node.Network == nil { // nodes on a simulated network share a process, and its CPU time
		load.CPU, load.Capacity = m.cpu.Read()
	}
	return load
}

func (m *loadMeter) memory() (share float64) {
	table := m.node.table
	if limit := m.node.MaxKeys; limit > 0 {
		share = float64(table.Keys()) / float64(limit)
	}
	if limit := table.MaxLeaseMemory(); limit > 0 {
		share = max(share, float64(table.LeaseMemory())/float64(limit))
	}
	return share
}

// holdsItsShare reports whether the node leads all partitions that it owns.
func (m *loadMeter) holdsItsShare() bool {
	view := m.node.topology.currentView()
	if view == nil {
		return false
	}
	for p := range view.Partitions() {
		if view.Owner(p) == m.node.Name && !m.node.route(limiter.PartitionID(p)).Held {
			return false
		}
	}
	return true
}

func (m *loadMeter) isOverloaded() bool {
	n, now := m.node, m.node.Clock()
	if total := n.Refused(); total != m.rejected {
		m.rejected, m.rejectedAt = total, now
	}
	if now.Sub(m.rejectedAt) < rejectionCountsFor {
		return true
	}
	gate := n.gate.Load()
	return gate != nil && (*gate).IsOverloaded()
}
