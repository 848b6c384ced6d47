package client

import (
	"testing"
	"time"
)

// If a probe takes the last unit, the other callers are denied. A tier in shadow mode allows everything, also with no
// units left, and then nobody is denied.
func TestShadowTierDeniesNobody(t *testing.T) {
	for what, test := range map[string]struct {
		reset  time.Duration
		denies bool
	}{
		"a shadow": {0, false},
		"no room":  {time.Minute, true},
	} {
		d, r, now := newDenials(), &CheckRequest{Key: "k"}, time.Now()
		d.noteDecision(r, &Decision{Limit: 10, Reason: RateLimited, RetryAfter: time.Millisecond, Reset: time.Millisecond, Exactness: Exact}, now)
		asked := now.Add(2 * time.Millisecond)
		probe := d.find(r, asked)
		if probe == nil {
			t.Fatalf("%s: the denial is not remembered", what)
		}
		d.endProbe(probe, &Decision{Allowed: true, Limit: 10, Reset: test.reset, Exactness: Exact}, asked, asked)
		if denied := d.find(r, asked).isFresh(asked); denied != test.denies {
			t.Errorf("%s: denied %v, want %v", what, denied, test.denies)
		}
	}
}

// After an upgrade to a plan without request windows, Remaining is 0, but callers needn't take turns.
func TestNoLimitEndsADenial(t *testing.T) {
	cache, r, now := newDenials(), &CheckRequest{Key: "k"}, time.Now()
	cache.noteDecision(r, &Decision{Limit: 10, Reason: RateLimited, RetryAfter: time.Hour, Reset: time.Hour, Exactness: Exact}, now)
	cache.endProbe(cache.find(r, now), &Decision{Allowed: true, Exactness: Exact}, now, now)
	if cache.find(r, now) != nil {
		t.Error("the next caller is still a probe")
	}

	metered := &CheckRequest{Key: "k", Meters: Meter("search", 1)}
	cache.noteDecision(metered, &Decision{
		Reason: RateLimited, RetryAfter: time.Minute, Exactness: Exact, DeniedBy: "search",
		Meters: map[string]MeterState{"search": {Limit: 3, Reason: RateLimited, RetryAfter: time.Minute}},
	}, time.Now())
	if d, ok := cache.findLasting(r, Meters{}, time.Now()); ok {
		t.Errorf("the windows of the old plan would deny the key in an outage: %+v", d)
	}
}

func TestARememberedDenialHasTheRenewalOfItsOwnLimit(t *testing.T) {
	const wait = 20 * 24 * time.Hour
	end := time.Date(2027, time.February, 1, 0, 0, 0, 0, time.UTC)
	cache, metered := newDenials(), CheckRequest{Key: "k", Meters: Meter("tokens", 5)}
	cache.noteDecision(&metered, &Decision{
		Limit: 10, Reason: RateLimited, Exactness: Exact, Reset: wait, RetryAfter: wait, ResetAt: end, DeniedBy: "tokens",
		Windows: []WindowState{{Limit: 10, Per: time.Hour, Used: 10, RetryAfter: time.Hour}},
		Meters:  map[string]MeterState{"tokens": {Limit: 100, Reason: RateLimited, Reset: wait, RetryAfter: wait, ResetAt: end}},
	}, time.Now())
	if d, _ := cache.findLasting(&metered, Meters{}, time.Now()); d.DeniedBy != "tokens" || !d.ResetAt.Equal(end) || !d.Meters["tokens"].ResetAt.Equal(end) {
		t.Errorf("with the meter: %+v", d)
	}
	if d, ok := cache.findLasting(&CheckRequest{Key: "k"}, Meters{}, time.Now()); !ok || !d.ResetAt.IsZero() || d.RetryAfter > time.Hour {
		t.Errorf("without the meter: %+v", d)
	}
}
