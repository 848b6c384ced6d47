package limiter

import (
	"testing"
	"time"
)

func TestAReservationIsFittedToTheMeter(t *testing.T) {
	for _, tt := range []struct {
		name           string
		used, reserved Cost // before the call
		cost, least    Cost
		want           Cost
		reason         Reason
	}{
		{"all fits", 0, 0, 300, 100, 300, ReasonNone},
		{"half of the limit beyond the minimum", 0, 0, 900, 100, 600, ReasonNone},
		{"a minimum of 0", 0, 0, 900, 0, 500, ReasonNone},
		{"a minimum of 0 and nothing left", 1000, 0, 900, 0, 1, ReasonRateLimited},
		{"more than the limit", 0, 0, 5000, 700, 1000, ReasonNone},
		{"a minimum above the limit", 0, 0, 5000, 1001, 1001, ReasonCostExceedsLimit},
		{"what is left", 800, 0, 500, 100, 200, ReasonNone},
		{"exactly the minimum is left", 900, 0, 500, 100, 100, ReasonNone},
		{"less than the minimum is left", 901, 0, 500, 100, 100, ReasonRateLimited},
		{"another reservation is live", 700, 100, 500, 100, 500, ReasonRateLimited},
	} {
		for _, shadow := range []bool{false, true} {
			b := newLeaseTest(t, TierSpec{Shadow: shadow, Meters: []MeterSpec{{Name: "tokens", Windows: []Window{{1000, time.Minute}, {9000, time.Hour}}}}})
			reserve := func(a *Acquisition, m Meter) (Grant, Meter) {
				a.NoSlot, a.Meters = true, &Meters{m}
				g, _ := b.acquire(a)
				return g, (*a.Meters)[0]
			}
			a := b.acquisition("k", "run", time.Minute)
			b.table.CheckMeters(KeyCheck{Key: a.Key, Tier: b.tier}, tokens(tt.used), b.now)
			if _, m := reserve(b.acquisition("k", "other", time.Minute), tokens(tt.reserved)[0]); m.Fitted {
				t.Errorf("%s: a meter without a minimum is fitted", tt.name)
			}

			left := 1000 - tt.used - tt.reserved
			if tt.reason == ReasonNone {
				left -= tt.want
			}
			asked := Meter{Name: "tokens", Cost: tt.cost, MinCost: tt.least, HasMinCost: true}
			g, m := reserve(a, asked)
			if g.Reason != tt.reason || !m.Fitted || m.Cost != tt.want || m.Remaining != uint32(left) {
				t.Errorf("%s, shadow %t: %v with %+v, want %d units", tt.name, shadow, g.Reason, m, tt.want)
			}
			if _, again := reserve(a, asked); again.Cost != m.Cost || again.Remaining != m.Remaining {
				t.Errorf("%s, shadow %t: the retry gets %+v, and the first try %+v", tt.name, shadow, again, m)
			}
		}
	}
}
