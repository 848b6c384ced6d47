package throttle_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/internal/throttle"
)

func TestALineStandsForTheEventsSinceTheLast(t *testing.T) {
	var lines throttle.Throttle
	start := time.Unix(1e9, 0)
	for i, step := range []struct {
		at   time.Duration
		want int64
	}{
		{0, 1}, {-time.Millisecond, 0}, {59 * time.Second, 0}, {time.Minute, 3}, {time.Minute, 0},
		{-time.Hour, 2}, // the clock was set back
	} {
		if got := lines.Count(start.Add(step.at), time.Minute); got != step.want {
			t.Errorf("event %d: a line for %d events, want %d", i, got, step.want)
		}
	}
}

func TestASetIsBounded(t *testing.T) {
	var set throttle.Set
	a, b := set.Of("a", 2), set.Of("b", 2)
	if a == nil || b == nil || a == b || set.Of("c", 2) != nil || set.Of("a", 2) != a {
		t.Error("a set of two names must keep a and b apart, and refuse c")
	}
}
