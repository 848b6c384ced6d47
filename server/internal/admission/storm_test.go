package admission

import (
	"context"
	"testing"
	"time"
)

func TestCallersThatSendAgainAtOnceAreServed(t *testing.T) {
	for _, window := range []int{100, 200, 250} {
		s := newSim(t)
		callers := s.add(4, 0, 100*time.Millisecond, func(c *caller) { c.window = window })
		s.run(5 * time.Second)
		s.finish()
		if got := total(callers); float64(got.inTime) < 0.6*5*s.capacity(1) || got.late > got.sent()/100 {
			t.Errorf("%d calls in flight on each connection: %+v", window, got)
		}
	}
}

func TestAStormLastsOnlyWhileWaitingSlowsCallersDown(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		name                 string
		before, during       int // rejections for each accepted call
		giveUp               bool
		leastShare, maxShare float64
	}{
		{"a moderate surge", 5, 0, false, 0, 0},
		{"a large surge", 10, 10, false, 0.01, 0.05},
		{"a pool of workers", 10, 4, false, 0.95, 1},
		{"workers that give up early", 10, 4, true, 0.001, 0.05},
	} {
		const steps = 10_000
		var s storm
		ctx := t.Context()
		if c.giveUp {
			ctx = canceled
		}
		now, on := time.Unix(1e9, 0), 0.0
		for range steps {
			now = now.Add(time.Millisecond)
			rejections := c.before
			if s.isOn(now) {
				rejections = c.during
				on++
			}
			s.accepted++
			for range rejections {
				s.noteRejection(&Request{Context: ctx, Arrived: now, Timeout: 100 * ms, inStorm: s.isOn(now)}, now)
			}
		}
		if share := on / steps; share < c.leastShare || share > c.maxShare {
			t.Errorf("%s: calls waited for %.3f of the time", c.name, share)
		}
		if s.isOn(now.Add(calmAfter)) {
			t.Errorf("%s: the storm outlasts the rejections", c.name)
		}
	}
}
