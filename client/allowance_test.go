package client_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/testrand"
)

func TestAllowanceOfAKey(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		limiter.Units = 1000
		c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{Total: 40}))
		if got := call.flood(t, c, "busy", 50); got != (tally{allowed: 50}) {
			t.Errorf("decided requests: %+v", got)
		}
		setOutage(limiter, fakelimiter.Lose)
		if got := call.flood(t, c, "busy", 60); got != (tally{failedOpen: 20, rejected: 40}) {
			t.Errorf("a burst: %+v", got)
		}
		if got := call.flood(t, c, "quiet", 15); got != (tally{failedOpen: 15}) {
			t.Errorf("another key, whose share of the total the rejected requests must not take: %+v", got)
		}
		pass(time.Second - 2*client.DefaultTimeout)
		if got := call.flood(t, c, "busy", 30); got != (tally{failedOpen: 10, rejected: 20}) {
			t.Errorf("a second later: %+v", got)
		}
		setOutage(limiter, nil)
	})
}

// Random bursts in an outage pass as two plain token buckets say.
func TestAllowanceAgainstTokenBuckets(t *testing.T) {
	random := testrand.New(t)
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		const perKey, total, unit = 4, 10, time.Second
		c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{PerKey: perKey, Total: total}))
		setOutage(limiter, fakelimiter.Lose)
		all, keys := total*unit, []time.Duration{2 * perKey * unit, 2 * perKey * unit, 2 * perKey * unit}
		for last, step := time.Now(), 0; step < 200; step++ {
			pass(time.Duration(random.IntN(1<<random.IntN(13))) * time.Millisecond)
			// The checks of a burst time out together, and then take from the allowance in any order.
			of := random.IntN(1 + random.IntN(len(keys)))
			burst, allowed := 1+random.IntN(12), atomic.Int32{}
			var checks sync.WaitGroup
			for range burst {
				checks.Go(func() {
					d, err := c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint("k", of)})
					if d.Allowed != (err == nil) {
						t.Errorf("step %d: %+v, %v", step, d, err)
					}
					if d.Allowed {
						allowed.Add(1)
					}
				})
			}
			checks.Wait()
			passed := time.Since(last)
			last, all = time.Now(), min(all+passed*total, total*unit)
			for k := range keys {
				keys[k] = min(keys[k]+passed*perKey, 2*perKey*unit)
			}
			want := min(time.Duration(burst), all/unit, keys[of]/unit)
			all, keys[of] = all-want*unit, keys[of]-want*unit
			if got := allowed.Load(); got != int32(want) {
				t.Fatalf("step %d: %d of %d checks passed, want %d", step, got, burst, want)
			}
		}
	})
}

func TestPeekTakesNothingFromTheAllowance(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{PerKey: 1}))
		setOutage(limiter, unavailable)
		for i, cost := range []uint32{0, 0, 0, 1, 1, 0} {
			if d, _ := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: &cost}); d.Allowed != (i < 5) {
				t.Errorf("check %d: %+v", i, d)
			}
		}
	})
}

func TestWrongAllowance(t *testing.T) {
	for _, a := range []client.Allowance{{PerKey: -1}, {Total: -1}, {PerKey: 1_000_001}, {Total: 1_000_001}} {
		if _, err := unconnected(client.WithAllowance(a)); err == nil || !strings.Contains(err.Error(), "WithAllowance") {
			t.Errorf("%+v: %v", a, err)
		}
	}
}
