// Package tick lets the periodic tasks of a process share their wakeups.
//
// At a light load, waking a thread costs more CPU time than most tasks do. Each time.Ticker has a
// phase of its own, and wakes the process by itself. The ticks of this package are all counted from
// the start of the process, so a task with an interval of 100 ms runs together with one of 50 ms.
package tick

import (
	"context"
	"iter"
	"time"
)

// origin isn't a round time of day, so the nodes of a cluster don't all start their elections at once.
var origin = time.Now()

// Until returns the time from now until the next tick. That is above 0, and at most interval.
func Until(now time.Time, interval time.Duration) time.Duration {
	// testing/synctest has no monotonic clock, and its ticks must be repeatable.
	if now == now.Round(0) { //nolint:staticcheck // Equal would ignore that Round removes the monotonic reading
		return now.Truncate(interval).Add(interval).Sub(now)
	}
	return interval - now.Sub(origin)%interval
}

// Align sleeps until the next tick, so that the tickers which a library creates next fire together
// with those of this package. That needs no precision, because a node's timers may be 2 ms late.
func Align(interval time.Duration) {
	const slack = 2 * time.Millisecond
	time.Sleep(Until(time.Now().Add(slack), interval))
}

// Wait blocks until the next tick. It returns false if ctx ends first.
func Wait(ctx context.Context, interval time.Duration) bool {
	for range Every(ctx, interval) {
		return true
	}
	return false
}

// Every yields at each tick until ctx ends. Like a time.Ticker, it yields once for all the ticks
// that a slow loop or a pause has missed.
func Every(ctx context.Context, interval time.Duration) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		timer := time.NewTimer(Until(time.Now(), interval))
		defer timer.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			timer.Reset(Until(time.Now(), interval))
			if !yield(struct{}{}) {
				return
			}
		}
	}
}
