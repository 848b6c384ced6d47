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
		d.noteDecision(r, &Decision{Reason: RateLimited, RetryAfter: time.Millisecond, Reset: time.Millisecond, Exactness: Exact}, now)
		asked := now.Add(2 * time.Millisecond)
		probe := d.find(r, asked)
		if probe == nil {
			t.Fatalf("%s: the denial is not remembered", what)
		}
		d.endProbe(probe, &Decision{Allowed: true, Limit: 10, Reset: test.reset, Exactness: Exact}, asked, asked)
		if _, denied := d.repeat(r, asked); denied != test.denies {
			t.Errorf("%s: denied %v, want %v", what, denied, test.denies)
		}
	}
}
