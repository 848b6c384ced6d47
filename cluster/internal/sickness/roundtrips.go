package sickness

import (
	"math"
	"sort"
	"time"

	"github.com/overten/sluice/limiter"
)

// roundTrips has the probes that were sent to one peer in the last window, the oldest first.
type roundTrips []roundTrip

type roundTrip struct {
	sent   limiter.Instant
	took   time.Duration // so far, unless echoed
	limit  time.Duration // it is late if it takes longer
	echoed bool
}

func (t *roundTrip) isLate() bool { return t.took > t.limit }

// advance drops old probes, and updates the time of those that still wait for an echo.
func (r *roundTrips) advance(now limiter.Instant) {
	trips := *r
	for len(trips) > 0 && now.Sub(trips[0].sent) > window {
		trips = trips[1:]
	}
	for i := len(trips) - 1; i >= 0 && !trips[i].echoed; i-- {
		trips[i].took = now.Sub(trips[i].sent)
	}
	*r = trips
}

// echo ends the wait of a probe and of all earlier ones, whose echoes may have been lost.
func (r roundTrips) echo(sent, now limiter.Instant) {
	for i := len(r) - 1; i >= 0 && !r[i].echoed; i-- {
		if r[i].sent <= sent {
			r[i].took, r[i].echoed = now.Sub(r[i].sent), true
		}
	}
}

// discardSince drops the probes that were sent after an instant.
func (r *roundTrips) discardSince(since limiter.Instant) {
	trips := *r
	for len(trips) > 0 && trips[len(trips)-1].sent > since {
		trips = trips[:len(trips)-1]
	}
	*r = trips
}

// since returns the probes that were sent from an instant on.
func (r roundTrips) since(start limiter.Instant) roundTrips {
	return r[sort.Search(len(r), func(i int) bool { return r[i].sent >= start }):]
}

// until returns the probes that were sent up to and including an instant.
func (r roundTrips) until(end limiter.Instant) roundTrips {
	return r[:sort.Search(len(r), func(i int) bool { return r[i].sent > end })]
}

// unmeasured is longer than any round trip, and can be doubled.
const unmeasured = time.Duration(math.MaxInt64 / 4)

func (r roundTrips) fastestSince(since limiter.Instant) time.Duration {
	fastest := unmeasured
	for i := len(r) - 1; i >= 0 && r[i].sent > since; i-- {
		if r[i].echoed {
			fastest = min(fastest, r[i].took)
		}
	}
	return fastest
}

// lateness sums up the late probes to one peer.
type lateness struct {
	count       int             // without those that waited during the longest pause
	first, last limiter.Instant // when the first and the last were sent; 0 if none was late
	slowest     time.Duration
}

// lateness is most of the detector's work, so it reads the probes once, and doesn't copy them.
func (r roundTrips) lateness() (l lateness) {
	var pauseBegan limiter.Instant
	for i := range r {
		t := &r[i]
		if t.took > l.slowest {
			l.slowest, pauseBegan = t.took, t.sent
		}
		if t.isLate() {
			if l.count == 0 {
				l.first = t.sent
			}
			l.last = t.sent
			l.count++
		}
	}
	if l.count > 0 {
		l.count -= r.since(pauseBegan).until(pauseBegan.Add(l.slowest)).countLate()
	}
	return l
}

// shareLate returns the share of the probes from an instant on that were late.
func (r roundTrips) shareLate(since limiter.Instant) float64 {
	late, all := r.countSince(since)
	return float64(late) / float64(max(all, 1))
}

func (r roundTrips) countSince(since limiter.Instant) (late, all int) {
	trips := r.since(since)
	return trips.countLate(), len(trips)
}

func (r roundTrips) countLate() (late int) {
	for i := range r {
		if r[i].isLate() {
			late++
		}
	}
	return late
}
