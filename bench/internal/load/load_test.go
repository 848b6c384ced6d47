package load

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Worker 0 needs 10 ms a call and worker 1 30 ms; every fourth call of worker 2 fails.
		broken, workers := errors.New("broken"), 0
		r := Closed{Workers: 3, For: 120 * time.Millisecond, Deadline: time.Second}.Run(t.Context(), func() Call {
			i, calls := workers, 0
			workers++
			return func(context.Context) error {
				time.Sleep([]time.Duration{10 * time.Millisecond, 30 * time.Millisecond, 5 * time.Millisecond}[i])
				if calls++; i == 2 && calls%4 == 0 {
					return broken
				}
				return nil
			}
		})
		if r.Calls != 12+4+18 || r.Failed != 6 || !errors.Is(r.Err, broken) {
			t.Errorf("%d calls and %d failed (%v), want 34 and 6 (broken)", r.Calls, r.Failed, r.Err)
		}
		if r.Elapsed != 120*time.Millisecond {
			t.Errorf("it took %v, want 120ms", r.Elapsed)
		}
		if n := r.took.TotalCount(); int(n) != r.Calls {
			t.Errorf("%d of %d calls are in the histogram", n, r.Calls)
		}
		for q, want := range map[float64]time.Duration{0: 5 * time.Millisecond, 0.6: 10 * time.Millisecond, 1: 30 * time.Millisecond} {
			if got := r.Quantile(q); got < want-want/500 || got > want+want/500 {
				t.Errorf("quantile %v is %v, want %v", q, got, want)
			}
		}
	})
}

// A call under way at the end is waited for and counted, as the processor time that it
// took is counted too.
func TestClosedCountsCallsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Closed{Workers: 1, For: 10 * time.Millisecond, Deadline: time.Second}.Run(t.Context(), func() Call {
			return func(context.Context) error { time.Sleep(7 * time.Millisecond); return nil }
		})
		if r.Calls != 2 || r.Elapsed != 14*time.Millisecond {
			t.Errorf("%d calls in %v, want 2 in 14ms", r.Calls, r.Elapsed)
		}
	})
}

func TestClosedGivesDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Closed{Workers: 1, For: 90 * time.Millisecond, Deadline: 30 * time.Millisecond}.Run(t.Context(), func() Call {
			return func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		})
		if r.Calls != 0 || r.Failed != 3 || !errors.Is(r.Err, context.DeadlineExceeded) {
			t.Errorf("%d calls, %d failed (%v), want 3 that ran into their deadline", r.Calls, r.Failed, r.Err)
		}
	})
}

// No call begins after the end of the context; those under way have their deadline.
func TestClosedEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		r := Closed{Workers: 4, For: time.Hour, Deadline: time.Second}.Run(ctx, func() Call {
			return func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		})
		if r.Elapsed != time.Second || r.Failed != 4 {
			t.Errorf("it ran for %v and %d calls failed, want a second and the first 4", r.Elapsed, r.Failed)
		}
	})
}

// sleeping returns calls that take d, whatever their deadline.
func sleeping(d time.Duration) func() Call {
	return func() Call { return func(context.Context) error { time.Sleep(d); return nil } }
}

// No call waits for another.
func TestOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := Open{Rate: 1000, For: time.Second}.Run(t.Context(), sleeping(100*time.Millisecond))
		if took := r.Quantile(1); r.Calls != 1000 || took < 100*time.Millisecond || took > 101*time.Millisecond || r.Elapsed != 1099*time.Millisecond {
			t.Errorf("%d calls of up to %v in %v, want 1000 of 100ms in 1.099s", r.Calls, took, r.Elapsed)
		}
	})
}

// A call that the generator begins late counts from when it was due, but for the slack of timers.
func TestOpenCountsFromWhenCallsAreDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := true
		r := Open{Rate: 100, For: 20 * time.Millisecond}.Run(t.Context(), func() Call {
			if first {
				time.Sleep(50 * time.Millisecond)
			}
			first = false
			return func(context.Context) error { return nil }
		})
		if second := r.Quantile(0.5).Round(time.Millisecond); r.Calls != 2 || second != 39*time.Millisecond {
			t.Errorf("%d calls, the second took %v; want 2, and 39ms", r.Calls, second)
		}
	})
}

func TestOpenFailures(t *testing.T) {
	for name, c := range map[string]struct {
		load          Open
		calls, failed int
		err           error
	}{
		"beyond the bound": {Open{Bound: 2}, 40, 60, ErrBound},
		"too late":         {Open{Deadline: 40 * time.Millisecond}, 0, 100, context.DeadlineExceeded},
		"after settling":   {Open{Bound: 2, Settle: time.Second}, 40, 60, ErrBound},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.load.Rate, c.load.For = 100, time.Second
			if r := c.load.Run(t.Context(), sleeping(45*time.Millisecond)); r.Calls != c.calls || r.Failed != c.failed || !errors.Is(r.Err, c.err) {
				t.Errorf("%s: %d calls and %d failed (%v), want %d and %d (%v)", name, r.Calls, r.Failed, r.Err, c.calls, c.failed, c.err)
			}
		})
	}
}
