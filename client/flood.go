package client

import (
	"sync/atomic"
	"time"
)

// A request is a flood if it comes more than once per floodInterval, after a burst of floodBurst.
const (
	floodInterval = 100 * time.Millisecond
	floodBurst    = 10
)

// A floodDetector is a leaky bucket that tells whether one request is being repeated as a flood.
// Concurrent calls of add may count as one, which only delays the detection.
type floodDetector struct {
	start   time.Time
	emptyAt atomic.Int64 // in nanoseconds since start
}

// add counts a request. The bucket is capped at two bursts, so that a flood is over a second after
// its last request.
func (f *floodDetector) add(now time.Time) {
	level := min(f.level(now)+floodInterval, 2*floodBurst*floodInterval)
	f.emptyAt.Store(int64(now.Sub(f.start) + level))
}

func (f *floodDetector) isFlood(now time.Time) bool {
	return f.level(now) > floodBurst*floodInterval
}

func (f *floodDetector) level(now time.Time) time.Duration {
	return max(0, time.Duration(f.emptyAt.Load())-now.Sub(f.start))
}
