package operator

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
)

// Members asks all members at once how they are, this node included, and yields their answers by name. It blocks until all have
// answered or ctx ends. With an error only the member's name, boot number, zone and addresses are known, and whether it is slow.
// A node that has not joined yields its own status.
func (o *Operator) Members(ctx context.Context) iter.Seq2[peer.NodeStatus, error] {
	return func(yield func(peer.NodeStatus, error) bool) {
		members := o.Membership.Running()
		if len(members) == 0 {
			yield(o.Transport.Status(ctx, o.Name))
			return
		}
		statuses, errs := make([]peer.NodeStatus, len(members)), make([]error, len(members))
		var all sync.WaitGroup
		for i, m := range members {
			all.Go(func() { statuses[i], errs[i] = o.statusOf(ctx, m) })
		}
		all.Wait()
		for i, s := range statuses {
			reportOutdatedFiles(&s, statuses, o.Horizon())
			if !yield(s, errs[i]) {
				return
			}
		}
	}
}

// statusOf asks a member for its status, and compares the two wall clocks. The member read its clock at
// an unknown moment of the round trip, so a slow network only widens the range.
func (o *Operator) statusOf(ctx context.Context, m gossip.Meta) (peer.NodeStatus, error) {
	start := o.Clock()
	wall := o.Wall()
	s, err := o.Transport.Status(ctx, m.Name)
	switch {
	case err != nil:
		s = peer.NodeStatus{Name: m.Name, Boot: m.Boot, GRPC: m.GRPC, Peer: m.Peer, Admin: m.Admin}
		s.ProblemDetails = o.Slowness(m.Name)
		s.Problems = diagnosis.Texts(s.ProblemDetails)
	case m.Name == o.Name:
		s.ClockOffset = new(peer.ClockOffset)
	default:
		ahead := s.Wall.Sub(wall) // s.Wall is rounded down to milliseconds
		s.ClockOffset = &peer.ClockOffset{Min: ahead - o.Clock().Sub(start), Max: ahead + time.Millisecond}
	}
	s.Zone = m.Zone
	return s, err
}

// Forget tells a member, which may be this node, to forget a former member. It reports whether the
// member knew that name.
func (o *Operator) Forget(ctx context.Context, member, former string) (known bool, err error) {
	return o.Transport.Forget(ctx, member, former)
}
