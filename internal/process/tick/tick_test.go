package tick

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const ms = time.Millisecond

func TestTicksFallOnMultiplesOfTheInterval(t *testing.T) {
	for name, c := range map[string]struct {
		start, interval, firstTakes time.Duration
		want                        []time.Duration
	}{
		"from a multiple":    {0, 50 * ms, 0, []time.Duration{50 * ms, 100 * ms, 150 * ms}},
		"from in between":    {137 * ms, 100 * ms, 0, []time.Duration{200 * ms, 300 * ms, 400 * ms}},
		"after missed ticks": {7 * ms, 50 * ms, 180 * ms, []time.Duration{50 * ms, 230 * ms, 250 * ms}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			time.Sleep(c.start)
			var got []time.Duration
			for range Every(t.Context(), c.interval) {
				if got = append(got, time.Since(began)); len(got) == len(c.want) {
					break
				}
				if len(got) == 1 {
					time.Sleep(c.firstTakes)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: ticks at %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestTicksOfTheRealClockCoincide(t *testing.T) {
	for _, elapsed := range []time.Duration{0, 1, 49 * ms, 50 * ms, 1234 * ms} {
		now := origin.Add(elapsed)
		short, long := Until(now, 50*ms), Until(now, 100*ms)
		if short <= 0 || short > 50*ms || long != short && long != short+50*ms || (elapsed+long)%(100*ms) != 0 {
			t.Errorf("after %v: ticks in %v and %v", elapsed, short, long)
		}
	}
}

func TestTicksEndWithTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 1050*ms)
		defer cancel()
		ticks := 0
		for range Every(ctx, 100*ms) {
			ticks++
		}
		if ticks != 10 {
			t.Errorf("%d ticks, want 10", ticks)
		}
	})
}
