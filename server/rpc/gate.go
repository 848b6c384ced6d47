package rpc

import (
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
)

// Gate returns what makes other batches take turns with those of this port: the calls that nodes forward, and those of other ports.
func (s *Server) Gate() cluster.Gate { return gate{s.service} }

type gate struct{ *service }

// Enter blocks until a batch of so many calls may be decided, and returns its turn, which the caller must Leave. It returns nil
// if the node has no time for the batch before deadline, by the node's clock: the caller must refuse the batch then, and count
// that itself.
func (g gate) Enter(calls int, deadline limiter.Instant) cluster.Turn {
	now, _ := g.decider.Clock()
	// A node sends its next message when this one is dealt with, and a connection of HTTP has one request at a time. So each can have a
	// flow of its own.
	t := g.newTurn(new(flow), work{checks: calls}, deadline)
	if !g.admission.enter(&t.job, now) {
		return nil
	}
	return t
}

// A turn is a job as a cluster.Turn, once it was admitted.
type turn struct {
	service *service
	job     job
	left    bool
}

func (s *service) newTurn(f *flow, w work, deadline limiter.Instant) *turn {
	return &turn{service: s, job: job{flow: f, work: w, deadline: deadline}}
}

// Share is documented at cluster.Turn.
func (t *turn) Share() {
	t.job.now, _ = t.service.decider.Clock()
	t.service.admission.share(&t.job)
}

// Leave ends the turn. Further calls do nothing.
func (t *turn) Leave() {
	if !t.left {
		t.left = true
		t.job.now, _ = t.service.decider.Clock()
		t.service.admission.leave(&t.job)
	}
}
