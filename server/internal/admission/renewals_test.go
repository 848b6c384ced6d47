package admission

import (
	"context"
	"testing"
	"time"
)

func TestABurstMayFillAConnectionUnlessItsLeasesAreShort(t *testing.T) {
	for ttl, wantRejections := range map[time.Duration]bool{0: false, time.Minute: false, 4 * time.Second: true} {
		s := newSim(t)
		burst := s.add(1, 0, DefaultTimeout, func(c *caller) { c.window = 512 })
		if ttl > 0 {
			burst[0].flow.noteLease(ttl)
			burst[0].flow.noteLease(time.Hour)
		}
		s.run(2 * time.Second)
		s.finish()
		if got := total(burst); (got.rejected > 0) != wantRejections || got.late > 0 {
			t.Errorf("with a TTL of %v: %+v", ttl, got)
		}
	}
}

func renewing(ttl time.Duration) func(*caller) {
	return func(c *caller) {
		c.flow.noteLease(ttl)
		c.flow.renews.Store(true)
	}
}

// Rejecting all calls would take three quarters of this node's time.
func TestAStarvedNodeReadsARenewalBeforeItsLeaseExpires(t *testing.T) {
	const ttl = 3 * time.Second
	s := newSim(t)
	s.callTime = time.Millisecond
	flood := s.add(1, 4.4*s.capacity(1), DefaultTimeout, renewing(ttl))
	s.run(20 * time.Second)
	s.finish()
	if got := total(flood); flood[0].unread > ttl/2 || got.inTime < got.sent()/100 {
		t.Errorf("%+v, and a renewal would have waited for %v", got, flood[0].unread)
	}
}

func TestWorkersThatRenewAreServed(t *testing.T) {
	for window, share := range map[int]float64{300: 0.95, 800: 0.25} {
		s := newSim(t)
		workers := s.add(1, 0, DefaultTimeout, renewing(time.Second), func(c *caller) { c.window = window })
		s.run(5 * time.Second)
		s.finish()
		wantServed(t, workers, share*5*s.capacity(1))
		if got := total(workers); window < maxFlowCalls && got.rejected > 0 {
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
		r := &Request{Context: c.ctx, Flow: new(Flow), Timeout: c.timeout}
		r.Flow.noteLease(30 * time.Second)
		if got := r.endangersLeases(time.Minute); got != c.want {
			t.Errorf("%v with a timeout of %v: got %v", c.ctx, c.timeout, got)
		}
	}
}
