package rpc

import (
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
)

// Gate returns the gate for the cluster's batches. This node or another has admitted their calls
// already, so they aren't queued again. They only let other work run now and then.
func (s *Server) Gate() cluster.Gate { return gate{s.service} }

type gate struct{ *service }

// Enter returns the turn of a batch, or nil if its deadline has passed.
func (g gate) Enter(_ int, deadline limiter.Instant) cluster.Turn {
	if now, _ := g.decider.Clock(); now >= deadline {
		return nil
	}
	return g.admission.Turn()
}

// IsBusy reports whether calls may have to wait. Only then does the cluster take delays for overload.
func (g gate) IsBusy() bool { return g.admission.IsBusy() }

// IsOverloaded reports whether the node is rejecting calls, so that it can't take a slow node's work.
func (g gate) IsOverloaded() bool { return g.admission.IsOverloaded() }
