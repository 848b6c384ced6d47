package cluster

import (
	"testing"
	"time"
)

func TestADelayedReadingIsNoSuspension(t *testing.T) {
	const slept, delayed = time.Hour, time.Hour - time.Second
	readings := []time.Duration{delayed, slept, slept, delayed, slept, slept + time.Minute, slept + time.Minute}
	watch := newSuspendWatch(func() time.Duration {
		next := readings[0]
		readings = readings[1:]
		return next
	})
	for i, want := range []time.Duration{0, 0, 0, time.Minute, 0} {
		if got := watch.check(); got != want {
			t.Errorf("check %d: suspended for %v, want %v", i, got, want)
		}
	}
}
