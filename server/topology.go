package server

import (
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/server/internal/port/rpc"
)

// topology implements rpc's interface for the nodes of the cluster and the partitions that they hold.
type topology struct{ of *cluster.Node }

// Topology returns the current state, and a channel that is closed when the state changes.
func (t topology) Topology() (rpc.TopologyState, <-chan struct{}) {
	now, changed := t.of.Topology()
	s := rpc.TopologyState{ViewID: now.View, Holders: now.Holders, AnsweredBy: t.of.Name}
	for _, m := range now.Members {
		s.Nodes = append(s.Nodes, rpc.TopologyNode{Name: m.Name, Address: m.GRPC, Draining: m.Draining, SetAside: m.Name == now.Aside})
	}
	return s, changed
}
