package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/internal/sickness"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// goldenProbe returns an encoded envelope with every field of a probe and an echo.
func goldenProbe() []byte {
	return encoded(&peerv1.Envelope{Echo: &peerv1.Echo{SentAt: 7}, Probe: probeToProto(sickness.Probe{
		Sent: 9, Sick: true, Excused: true, Isolated: true,
		Opinion: sickness.Opinion{Suspect: true, Late: 0.5, OtherLate: 0.125, Slowest: time.Second},
		Load:    sickness.Load{CPU: 0.25, Capacity: 4, Memory: 0.75, Overloaded: true, Joining: true},
	})})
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
		} {
			a.SendProbe("b", p)
			if got := <-atB; got != (probeEvent{"a", 1, p}) {
				t.Errorf("b got %+v, want %+v", got, p)
			}
			if got := <-atA; got != (probeEvent{"b", 2, p.Sent}) {
				t.Errorf("a got the echo %+v for %+v", got, p)
			}
		}
		synctest.Wait()
		if frames := b.receivedFrames(); len(frames) > 0 {
			t.Errorf("the ownership protocol got %d frames", len(frames))
		}
	})
}
