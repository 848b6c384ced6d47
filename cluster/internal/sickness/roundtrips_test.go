package sickness

import (
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/limiter"
)

// naiveLateness first finds the longest pause, and then counts the late probes outside of it.
func naiveLateness(trips roundTrips) lateness {
	var pause roundTrip
	for _, t := range trips {
		if t.took > pause.took {
			pause = t
		}
	}
	l := lateness{slowest: pause.took}
	for _, t := range trips {
		if t.took <= t.limit {
			continue
		}
		if l.first == 0 {
			l.first = t.sent
		}
		l.last = t.sent
		if t.sent < pause.sent || t.sent > pause.sent.Add(pause.took) {
			l.count++
		}
	}
	return l
}

func TestLatenessEqualsTheNaiveCount(t *testing.T) {
	random := testrand.New(t)
	upTo := func(n int) time.Duration { return time.Duration(random.IntN(n + 1)) } // small, so that ties are common
	for range 10_000 {
		var p peer
		sent := limiter.Instant(1)
		for range random.IntN(20) {
			sent = sent.Add(upTo(3))
			p.trips = append(p.trips, roundTrip{sent: sent, took: upTo(9), limit: upTo(6)})
		}
		p.late = p.trips.lateness()
		start := limiter.Instant(upTo(int(sent)))
		if got, want := p.latenessSince(start), naiveLateness(p.trips.since(start)); got != want {
			t.Fatalf("since %d, of %+v: got %+v, want %+v", start, p.trips, got, want)
		}
	}
}
