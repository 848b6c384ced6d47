package limiter

import (
	"math/rand/v2"
	"testing"
	"time"
	"unsafe"
)

// earlyRetry returns the EarlyRetryAfter of d, the oracle's decision about cost. live are the leases
// that have taken units of this list.
func (o *oracle) earlyRetry(tier *Tier, cost int, d Decision, live []*oracleLease, now Instant) time.Duration {
	if d.RetryAfter == 0 {
		return 0
	}
	cost, wait := max(cost, 1), time.Millisecond
	for _, w := range tier.Windows() {
		used := o.used(w.Per, now)
		for _, l := range live {
			if l != nil && l.estimated && !l.reset && l.acquired.Add(w.Per) > now {
				used -= l.units
			}
		}
		if used+cost > int(w.Limit) {
			wait = max(wait, o.wait(w, cost, now))
		}
	}
	if wait >= d.RetryAfter {
		return 0
	}
	return wait
}

// someEstimates returns nil for the default, or a random part of names.
func someEstimates(r *rand.Rand, names ...string) *[]string {
	if r.IntN(2) == 0 {
		return nil
	}
	var some []string
	for _, name := range names {
		if r.IntN(2) == 0 {
			some = append(some, name)
		}
	}
	return &some
}

func (r *calendarRig) wantEarlyRetry(want time.Duration) {
	r.t.Helper()
	if d := r.table.Check(r.key, r.tier, 1, r.now); d.Allowed || d.EarlyRetryAfter != want {
		r.t.Errorf("at %v: %+v, want a denial with an early retry after %v", r.wall, d, want)
	}
}

func TestEstimatesShortenTheWaitForAQuota(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-05")
	r.take(4)
	ref := r.reserve(6)
	r.wantEarlyRetry(time.Millisecond)
	r.settle(ref, 6)
	r.wantEarlyRetry(0)
}

func TestReservationOfTheLastPeriodShortensNoWait(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-03-31 23:59:59")
	r.reserve(5)
	r.until("2027-04-01")
	r.take(10)
	r.wantEarlyRetry(0)
}

func TestReservationAtTheStartOfAPeriodShortensTheWait(t *testing.T) {
	r := newCalendarRig(t, Config{}, "2027-04-01")
	r.reserve(10)
	r.wantEarlyRetry(time.Millisecond)
}

func TestPendingCheckIsNoEstimate(t *testing.T) {
	b := newLeaseTest(t, TierSpec{
		Windows: []Window{{1, time.Hour}}, Meters: []MeterSpec{{Name: "tokens", Windows: []Window{{5, time.Hour}}}},
	})
	check := KeyCheck{Key: b.acquisition("k", "run", time.Minute).Key, Tier: b.tier, Cost: 1}
	pending := check
	pending.Pending = &PendingCheck{Run: RunHash{1, 2}, Nonce: 3, Last: true}
	if d := b.table.CheckMeters(pending, tokens(5), b.now); !d.Allowed {
		t.Fatalf("%+v", d)
	}
	meters := tokens(1)
	d := b.table.CheckMeters(check, meters, b.now)
	if d.RetryAfter != time.Hour || d.EarlyRetryAfter != 0 || meters[0].EarlyRetryAfter != 0 {
		t.Errorf("%+v, %+v", d, meters)
	}
}

// Once the other reservation has ended, the request gets what is left, as long as its minimum fits.
func TestEarlyRetryNeedsRoomOnlyForTheMinimum(t *testing.T) {
	for minimum, want := range map[Cost]time.Duration{10: time.Millisecond, 30: 0} {
		b := newLeaseTest(t, TierSpec{
			Windows: []Window{{9, time.Hour}}, Meters: []MeterSpec{{Name: "tokens", Windows: []Window{{100, time.Hour}}}},
		})
		first, second := b.acquisition("k", "first", time.Minute), b.acquisition("k", "second", time.Minute)
		b.table.CheckMeters(KeyCheck{Key: first.Key, Tier: b.tier}, tokens(80), b.now)
		first.NoSlot, first.Meters = true, new(tokens(15))
		second.NoSlot, second.Meters = true, &Meters{{Name: "tokens", Cost: 50, MinCost: minimum, HasMinCost: true}}
		b.acquire(first)
		if g, _ := b.acquire(second); g.Reason != ReasonRateLimited || g.Decision.EarlyRetryAfter != want {
			t.Errorf("with a minimum of %d: %+v, want an early retry after %v", minimum, g, want)
		}
	}
}

func TestLeaseFitsItsSizeClass(t *testing.T) {
	if n := unsafe.Sizeof(lease{}); n > 144 {
		t.Errorf("a lease has %d bytes", n)
	}
}
