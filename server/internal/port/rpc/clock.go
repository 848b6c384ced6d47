package rpc

import (
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
)

// A Clock reads a node's two clocks: now is monotonic and for decisions, wall is for what people read.
type Clock func() (now limiter.Instant, wall time.Time)

// origin is where clocks begin. It is so far above zero that everything that still counts when a node starts has an instant.
const origin = limiter.Instant(3 * limiter.MaxPer)

// wallInterval is how long a Clock may take to notice that the system's time was changed.
const wallInterval = time.Millisecond

// NewClock returns a Clock that begins now.
//
// time.Now reads both of the system's clocks, and a forwarded call needs the time about ten times. So
// the Clock usually reads only the monotonic one, and adds what has passed to the last wall time.
func NewClock() Clock {
	start := time.Now()
	var last atomic.Pointer[time.Time]
	last.Store(&start)
	return func() (limiter.Instant, time.Time) {
		wall := *last.Load()
		if passed := time.Since(wall); passed < wallInterval {
			wall = wall.Add(passed)
		} else {
			wall = time.Now()
			last.Store(new(wall))
		}
		return origin.Add(wall.Sub(start)), wall
	}
}
