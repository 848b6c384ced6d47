package throttle_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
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

func TestAFullSetSharesALineAndForgetsIdleNames(t *testing.T) {
	var set throttle.Set
	now := time.Unix(1e9, 0)
	for minute := range 3 {
		lines := 0
		for i := range 10 * throttle.MaxNames {
			for range 2 {
				if set.Count(fmt.Sprint(minute, i), "others", now, time.Minute) > 0 {
					lines++
				}
			}
		}
		if lines != throttle.MaxNames+1 {
			t.Errorf("minute %d has %d lines, want one for each of %d names and one for all others", minute, lines, throttle.MaxNames)
		}
		if got := set.Count("new", "another kind", now, time.Minute); got != 1 {
			t.Errorf("minute %d: the line of another fallback stands for %d events, want 1", minute, got)
		}
		now = now.Add(time.Minute)
	}
}
