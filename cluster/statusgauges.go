package cluster

import (
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// This file has the figures for the metrics and the status page.

// Counts returns what the node has done since it started.
func (r *Reporter) Counts() Counts {
	all := r.counts.read()
	r.do(func(m *ownership.Machine, _ limiter.Instant) {
		late := m.LateCounts()
		all.Rounds, all.Lost = m.Rounds(), m.LostPartitions()+late.Lost+late.Dropped
	})
	all.RefusedPeers, all.RefusedGossip = r.roster.transport.Refusals(), r.roster.gossip().Refusals()
	return all
}

// IncompletePartitions returns how many partitions may lack counts, as they began without a disk that has not been merged.
func (r *Reporter) IncompletePartitions() (count int) {
	r.do(func(m *ownership.Machine, _ limiter.Instant) { count, _ = m.IncompletePartitions() })
	return count
}

// LeasesInUse returns how many leases are live in the partitions that this node holds.
func (r *Reporter) LeasesInUse() (leases int) {
	now := r.config.Clock()
	for p := range r.config.Partitions {
		if id := limiter.PartitionID(p); r.route(id).Held {
			leases += r.table.CountLeases(id, now)
		}
	}
	return leases
}

// Placement returns for each partition the node that should decide by this node's view, and the node that does as far as it
// knows. Either is "" where it is not known. Both have names of nodes, are indexed by partition, and belong to the caller.
func (r *Reporter) Placement() (owners, holders []string) {
	owners, holders = make([]string, r.config.Partitions), make([]string, r.config.Partitions)
	view := r.roster.topology.currentView()
	for p := range r.config.Partitions {
		if view != nil {
			owners[p] = view.Owner(p)
		}
		holders[p] = r.route(limiter.PartitionID(p)).Holder
	}
	return owners, holders
}
