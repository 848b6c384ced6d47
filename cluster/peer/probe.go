package peer

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/internal/sickness"
	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// A ProbeHandler gets the probes of other nodes, and the echoes of this node's. Its methods must not
// block. The Transport echoes probes by itself.
type ProbeHandler interface {
	HandleProbe(from string, boot uint64, p sickness.Probe)
	HandleEcho(from string, boot uint64, sent limiter.Instant)
}

// SendProbe never blocks. It replaces an earlier probe that is still waiting to be sent.
func (t *Transport) SendProbe(to string, p sickness.Probe) {
	if n := t.findNode(to); n != nil {
		n.probes.next.Store(&p)
		n.probes.wake.Raise()
	}
}

// A probeSender sends this node's probes to one other node.
//
// They use the connection for frames, in the direction that has no other traffic. A lost probe is then
// late, like the lone call of a client. In a busy direction, TCP would repair most losses unnoticed.
type probeSender struct {
	node *node
	next atomic.Pointer[sickness.Probe]
	wake wakeup.Signal
}

// run sends probes to the process at the other end of conn, until the stream or ctx ends.
func (s *probeSender) run(ctx context.Context, conn *grpc.ClientConn, boot uint64) {
	t, name := s.node.transport, s.node.name
	stream, err := peerv1.NewPeerProbeServiceClient(conn).Probe(ctx)
	if err != nil {
		return
	}
	t.goroutines.Go(func() {
		for echo, err := stream.Recv(); err == nil; echo, err = stream.Recv() {
			t.Probes.HandleEcho(name, boot, limiter.Instant(echo.GetSentAt()))
		}
	})
	for err = stream.Send(&peerv1.ProbeRequest{Hello: t.newHello(name)}); err == nil; {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		if probe := s.next.Swap(nil); probe != nil {
			if probe.About != boot { // the node has restarted
				probe.Opinion = sickness.Opinion{}
			}
			err = stream.Send(probeToProto(*probe))
		}
	}
}

// Probe echoes probes until the stream ends or the Transport is closed.
func (s *service) Probe(stream peerv1.PeerProbeService_ProbeServer) error {
	ended := make(chan error, 1)
	go func() { ended <- s.echo(stream) }()
	select {
	case err := <-ended:
		return err
	case <-s.transport.stopServing:
		return nil
	}
}

func (s *service) echo(stream peerv1.PeerProbeService_ProbeServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	from := first.GetHello()
	if err := s.transport.checkHello(from); err != nil {
		return err
	}
	for {
		probe, err := stream.Recv()
		if err != nil {
			return err
		}
		if err := stream.Send(&peerv1.ProbeResponse{SentAt: probe.GetSentAt()}); err != nil {
			return err
		}
		s.transport.Probes.HandleProbe(from.GetName(), from.GetBoot(), probeFromProto(probe))
	}
}

func probeToProto(p sickness.Probe) *peerv1.ProbeRequest {
	o, l := p.Opinion, p.Load
	return &peerv1.ProbeRequest{
		SentAt: int64(p.Sent), SawLate: p.SawLate, Sick: p.Sick, Excused: p.Excused, Isolated: p.Isolated,
		Suspect: o.Suspect, Late: o.Late, OtherLate: o.OtherLate, Slowest: nonNegativeNanos(o.Slowest),
		Cpu: l.CPU, Capacity: l.Capacity, Memory: l.Memory, Overloaded: l.Overloaded, Joining: l.Joining,
	}
}

func probeFromProto(m *peerv1.ProbeRequest) sickness.Probe {
	return sickness.Probe{
		Sent: limiter.Instant(m.SentAt), SawLate: m.SawLate, Sick: m.Sick, Excused: m.Excused, Isolated: m.Isolated,
		Opinion: sickness.Opinion{Suspect: m.Suspect, Late: m.Late, OtherLate: m.OtherLate, Slowest: clampDuration(m.Slowest)},
		Load:    sickness.Load{CPU: m.Cpu, Capacity: m.Capacity, Memory: m.Memory, Overloaded: m.Overloaded, Joining: m.Joining},
	}
}
