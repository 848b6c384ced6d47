package peer

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/sickness"
	"github.com/overten/sluice/limiter"
)

// goldenProbe returns an encoded probe with every field.
func goldenProbe() []byte {
	m := probeToProto(sickness.Probe{
		Sent: 9, SawLate: true, Sick: true, Excused: true, Isolated: true,
		Opinion: sickness.Opinion{Suspect: true, Late: 0.5, OtherLate: 0.125, Slowest: time.Second},
		Load:    sickness.Load{CPU: 0.25, Capacity: 4, Memory: 0.75, Overloaded: true, Joining: true},
	})
	m.Hello = goldenHello
	return encoded(m)
}

type probeEvent struct {
	from  string
	boot  uint64
	value any
}

type probeEvents chan probeEvent

func (e probeEvents) HandleProbe(from string, boot uint64, p sickness.Probe) {
	e <- probeEvent{from, boot, p}
}

func (e probeEvents) HandleEcho(from string, boot uint64, sent limiter.Instant) {
	e <- probeEvent{from, boot, sent}
}

func TestAProbeArrivesWholeAndIsEchoed(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		atA, atB := make(probeEvents, 1), make(probeEvents, 1)
		a := nw.start(t, "a", 1, func(c *Config) { c.Probes = atA })
		b := nw.start(t, "b", 2, func(c *Config) { c.Probes = atB })
		connectAll(t, a, b)
		for _, p := range []sickness.Probe{
			{Sent: 1, Opinion: sickness.Opinion{Suspect: true, Late: 0.5, OtherLate: 0.01, Slowest: time.Second}},
			{Sent: 2, Load: sickness.Load{CPU: 0.25, Capacity: 4, Memory: 0.75, Overloaded: true}},
			{Sent: 3, Load: sickness.Load{Joining: true}},
			{Sent: 4, Sick: true},
			{Sent: 5, Excused: true},
			{Sent: 6, Isolated: true},
			{Sent: 7, SawLate: true},
		} {
			sent := p
			sent.About = 2
			a.SendProbe("b", sent)
			if got := <-atB; got != (probeEvent{"a", 1, p}) {
				t.Errorf("b got %+v, want %+v", got, p)
			}
			if got := <-atA; got != (probeEvent{"b", 2, p.Sent}) {
				t.Errorf("a got the echo %+v for %+v", got, p)
			}
		}
		a.findNode("b").restartStreams()
		time.Sleep(time.Second)
		a.SendProbe("b", sickness.Probe{Sent: 8, About: 1, Opinion: sickness.Opinion{Suspect: true}})
		if got := <-atB; got.value != (sickness.Probe{Sent: 8}) {
			t.Errorf("b got the opinion of its earlier process: %+v", got)
		}
		if got := <-atA; got.value != limiter.Instant(8) {
			t.Errorf("on a new connection, a got the echo %+v", got)
		}
	})
}
