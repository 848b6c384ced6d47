package admission

import (
	"context"
	"testing"
	"time"
)

func TestABurstMayFillAConnectionUnlessItsLeasesAreShort(t *testing.T) {
	type lease struct{ ttl, age time.Duration }
	for name, c := range map[string]struct {
		leases   []lease
		rejected bool
	}{
		"no lease":                       {},
		"a long lease":                   {leases: []lease{{ttl: time.Minute}}},
		"a short and a long lease":       {leases: []lease{{ttl: 4 * time.Second}, {ttl: time.Hour}}, rejected: true},
		"a long and a short lease":       {leases: []lease{{ttl: time.Hour}, {ttl: 4 * time.Second}}, rejected: true},
		"a short lease that has expired": {leases: []lease{{time.Second, time.Minute}}},
		"a long lease after a short one": {leases: []lease{{time.Second, time.Minute}, {ttl: time.Minute}}},
		"a short lease that was renewed": {leases: []lease{{4 * time.Second, 5 * time.Second}, {4 * time.Second, 2 * time.Second}, {ttl: time.Hour}}, rejected: true},
	} {
		s := newSim(t)
		burst := s.add(1, 0, DefaultTimeout, func(c *caller) { c.window = 512 })
		for _, l := range c.leases {
			burst[0].flow.leases.note(l.ttl, s.now.Add(-l.age))
		}
		s.run(2 * time.Second)
		s.finish()
		if got := total(burst); (got.causes[Renewals] > 0) != c.rejected || !c.rejected && got.inTime != got.sent() || got.late > 0 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestWorkersThatRenewAreServed(t *testing.T) {
	for window, share := range map[int]float64{300: 0.95, 800: 0.25} {
		s := newSim(t)
		workers := s.add(1, 0, DefaultTimeout, func(c *caller) { c.window = window })
		for range 10 {
			workers[0].flow.leases.note(time.Second, s.now)
			s.callers = workers
			s.run(500 * ms)
		}
		s.finish()
		wantServed(t, workers, share*5*s.capacity(1))
		if got := total(workers); window < blockingCalls && got.rejected > 0 {
			t.Errorf("%d workers leave streams free, and got %+v", window, got)
		}
	}
}

func TestCallsThatGiveUpSoonDontEndangerLeases(t *testing.T) {
	withDeadline, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	for _, c := range []struct {
		ctx     context.Context
		timeout time.Duration
		want    bool
	}{
		{withDeadline, DefaultTimeout, false},
		{withDeadline, 20 * time.Second, true},
		{t.Context(), DefaultTimeout, true},
	} {
		now := time.Unix(1e9, 0)
		blocked := &Flow{backlog: backlog{calls: blockingCalls}, blockage: blockage{since: now.Add(-time.Minute), lastCall: now}}
		blocked.leases.note(30*time.Second, now)
		if got := new(queue).delaysRenewals(&Request{Context: c.ctx, Flow: blocked, Timeout: c.timeout}, now); got != c.want {
			t.Errorf("%v with a timeout of %v: got %v", c.ctx, c.timeout, got)
		}
	}
}
