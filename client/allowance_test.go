package client_test

import (
	"fmt"
	"strings"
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

// Random batches in an outage pass as two plain token buckets say.
func TestAllowanceAgainstTokenBuckets(t *testing.T) {
	random := testrand.New(t)
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		const perKey, total, unit = 4, 10, time.Second
		c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{PerKey: perKey, Total: total}))
		setOutage(limiter, fakelimiter.Lose)
		all, keys := total*unit, []time.Duration{2 * perKey * unit, 2 * perKey * unit, 2 * perKey * unit}
		for last, step := time.Now(), 0; step < 200; step++ {
			pass(time.Duration(random.IntN(1<<random.IntN(13))) * time.Millisecond)
			checks, of := make([]client.CheckRequest, 1+random.IntN(12)), []int{}
			for i := range checks {
				of = append(of, random.IntN(1+random.IntN(len(keys))))
				checks[i].Key = fmt.Sprint("k", of[i])
			}
			results, err := c.CheckBatch(t.Context(), checks)
			if err != nil {
				t.Fatal(err)
			}
			passed := time.Since(last)
			last, all = time.Now(), min(all+passed*total, total*unit)
			for k := range keys {
				keys[k] = min(keys[k]+passed*perKey, 2*perKey*unit)
			}
			for i, k := range of {
				want := all >= unit && keys[k] >= unit
				if want {
					all, keys[k] = all-unit, keys[k]-unit
				}
				if results[i].Decision.Allowed != want || (results[i].Err == nil) != want {
					t.Fatalf("step %d, check %d: %+v, want it to pass: %v", step, i, results[i], want)
				}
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
