package peer

import (
	"sync/atomic"

	"github.com/overten/sluice/cluster/internal/sickness"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// A ProbeHandler gets the probes of other nodes, and the echoes of this node's. Its methods must not
// block. The Transport echoes probes by itself.
type ProbeHandler interface {
	HandleProbe(from string, boot uint64, p sickness.Probe)
	HandleEcho(from string, boot uint64, sent limiter.Instant)
}

// SendProbe sends a probe on the stream of frames, where it meets the same delays as heartbeats. It
// never blocks, and drops the probe if there is no stream. Nodes of 0.3.0 ignore probes.
func (t *Transport) SendProbe(to string, p sickness.Probe) {
	n := t.findNode(to)
	if n == nil {
		return
	}
	if s := n.acceptedStream(frameStream); s != nil {
		s.outbox.probes.probe.Store(probeToProto(p))
		s.outbox.wake.raise()
	}
}

// receiveProbes handles the probe and the echo in an envelope from a process of n, if it has any.
func (n *node) receiveProbes(boot uint64, e *envelope) {
	handler := n.transport.Probes
	if handler == nil {
		return
	}
	if e.Probe != nil {
		if s := n.acceptedStream(frameStream); s != nil {
			s.outbox.probes.echo.Store(&peerv1.Echo{SentAt: e.Probe.SentAt})
			s.outbox.wake.raise()
		}
		handler.HandleProbe(n.name, boot, probeFromProto(e.Probe))
	}
	if e.Echo != nil {
		handler.HandleEcho(n.name, boot, limiter.Instant(e.Echo.SentAt))
	}
}

// pendingProbes has the probe and the echo that wait for a stream. A newer one replaces an older one.
type pendingProbes struct {
	probe atomic.Pointer[peerv1.Probe]
	echo  atomic.Pointer[peerv1.Echo]
}

func (p *pendingProbes) flush(send func(*envelope) error) error {
	probe, echo := p.probe.Swap(nil), p.echo.Swap(nil)
	if probe == nil && echo == nil {
		return nil
	}
	return send(&envelope{Envelope: peerv1.Envelope{Probe: probe, Echo: echo}})
}

func probeToProto(p sickness.Probe) *peerv1.Probe {
	o, l := p.Opinion, p.Load
	return &peerv1.Probe{
		SentAt: int64(p.Sent), Sick: p.Sick, Excused: p.Excused, Isolated: p.Isolated,
		Suspect: o.Suspect, Late: o.Late, OtherLate: o.OtherLate, Slowest: nonNegativeNanos(o.Slowest),
		Cpu: l.CPU, Capacity: l.Capacity, Memory: l.Memory, Overloaded: l.Overloaded, Joining: l.Joining,
	}
}

func probeFromProto(m *peerv1.Probe) sickness.Probe {
	return sickness.Probe{
		Sent: limiter.Instant(m.SentAt), Sick: m.Sick, Excused: m.Excused, Isolated: m.Isolated,
		Opinion: sickness.Opinion{Suspect: m.Suspect, Late: m.Late, OtherLate: m.OtherLate, Slowest: clampDuration(m.Slowest)},
		Load:    sickness.Load{CPU: m.Cpu, Capacity: m.Capacity, Memory: m.Memory, Overloaded: m.Overloaded, Joining: m.Joining},
	}
}
