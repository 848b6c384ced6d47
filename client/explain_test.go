package client_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// explainedCalls make a call with Explain that counts one unit, and return the decision about the key k.
var explainedCalls = map[string]func(context.Context, *client.Client) (client.Decision, error){
	"Check": func(ctx context.Context, c *client.Client) (client.Decision, error) {
		return c.Check(ctx, client.CheckRequest{Key: "k", Explain: true})
	},
	"CheckAll": func(ctx context.Context, c *client.Client) (client.Decision, error) {
		peek := client.CheckRequest{Key: "route", Cost: client.Cost(0), Explain: true}
		d, err := c.CheckAll(ctx, client.CheckRequest{Key: "k", Explain: true}, peek)
		return d.Tightest(), err
	},
	"Acquire": func(ctx context.Context, c *client.Client) (client.Decision, error) {
		g, err := c.Acquire(ctx, client.AcquireRequest{Key: "k", RequestCost: client.Cost(1), Explain: true})
		return g.Decision, err
	},
	"AcquireAll": func(ctx context.Context, c *client.Client) (client.Decision, error) {
		g, err := c.AcquireAll(ctx, client.AcquireRequest{Key: "k", RequestCost: client.Cost(1), Explain: true}, client.AcquireRequest{Key: "route"})
		return g.Tightest().Decision, err
	},
}

// deniedByTheMinute is the denial of a tier whose hour has units left. It lists the windows if explain is set.
func deniedByTheMinute(explain bool) *sluicev1.Decision {
	wait := uint32(30_000)
	d := &sluicev1.Decision{
		Limit: 10, ResetAfterMs: wait, RetryAfterMs: &wait, Reason: sluicev1.Reason_REASON_RATE_LIMITED, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
	}
	if explain {
		d.Windows = []*sluicev1.WindowState{
			{Limit: 100, PerMs: 3_600_000, Used: 40, Remaining: 60, ResetAfterMs: 600_000},
			{Limit: 10, PerMs: 60_000, Used: 10, ResetAfterMs: wait, RetryAfterMs: &wait},
		}
	}
	return d
}

// windowsAfter returns the windows of deniedByTheMinute when some time has passed.
func windowsAfter(passed time.Duration) []client.WindowState {
	return []client.WindowState{
		{Limit: 100, Per: time.Hour, Used: 40, Remaining: 60, Reset: 10*time.Minute - passed},
		{Limit: 10, Per: time.Minute, Used: 10, Reset: 30*time.Second - passed, RetryAfter: 30*time.Second - passed},
	}
}

func forEachExplainedCall(t *testing.T, test func(t *testing.T, limiter *fakelimiter.Limiter, method string, call func() client.Decision)) {
	for method, call := range explainedCalls {
		t.Run(method, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision { return deniedByTheMinute(req.GetExplain()) }
				c := newClient(t, limiter, failOpen)
				test(t, limiter, method, func() client.Decision {
					d, err := call(t.Context(), c)
					if err != nil || d.Allowed {
						t.Fatalf("%+v, %v", d, err)
					}
					return d
				})
			})
		})
	}
}

func TestFloodWithExplainCostsOneCallASecond(t *testing.T) {
	forEachExplainedCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, method string, call func() client.Decision) {
		const apart = 10 * time.Millisecond
		for i := range 500 {
			d := call()
			if want := windowsAfter(time.Duration(i) * apart % time.Second); !reflect.DeepEqual(d.Windows, want) {
				t.Fatalf("call %d: got %+v, want %+v", i, d.Windows, want)
			}
			clear(d.Windows) // they are the caller's
			pass(apart)
		}
		if got := len(limiter.Calls(method)); got != 5 {
			t.Errorf("5 s cost %d calls, want 5", got)
		}
	})
}

func TestDenialInAnOutageListsOnlyTheDenyingWindow(t *testing.T) {
	forEachExplainedCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, _ string, call func() client.Decision) {
		call()
		deniedAt := time.Now()
		setOutage(limiter, unavailable)
		pass(3 * time.Second)
		d := call()
		if want := windowsAfter(time.Since(deniedAt))[1:]; !reflect.DeepEqual(d.Windows, want) || d.Limit != 10 {
			t.Errorf("got %+v, want the windows %+v", d, want)
		}
		setOutage(limiter, nil)
	})
}

func TestDenialByAMeterInAnOutageHasNoOtherNumbers(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Meters = map[string]uint32{"search": 1, "tokens": 100}
		c, req := newClient(t, limiter, failOpen), client.CheckRequest{Key: "k", Meters: client.Meter("search", 1).And(tokens(1)), Explain: true}
		for _, want := range []bool{true, false} {
			if d, err := c.Check(t.Context(), req); err != nil || d.Allowed != want || d.Remaining != 9 {
				t.Fatalf("%+v, %v", d, err)
			}
		}
		setOutage(limiter, unavailable)
		pass(3 * time.Second)
		d, err := c.Check(t.Context(), req)
		if err != nil || d.DeniedBy != "search" || d.Limit != 0 || d.Remaining != 0 || d.Windows != nil || len(d.Meters) != 1 {
			t.Errorf("%+v, %v", d, err)
		}
		if w := d.Meters["search"].Windows; len(w) != 1 || w[0].Used != 1 || w[0].RetryAfter != d.RetryAfter {
			t.Errorf("the meter has the windows %+v, and the wait is %v", w, d.RetryAfter)
		}
	})
}

func TestGroupWithExplainGetsNoDenialWithoutWindows(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision { return deniedByTheMinute(req.GetExplain()) }
		c := newClient(t, limiter)
		for _, explain := range []bool{false, true} {
			g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RequestCost: client.Cost(1), Explain: explain})
			if err != nil || g.Decision.Cached || (g.Decision.Windows != nil) != explain {
				t.Errorf("with Explain %t: %+v, %v", explain, g, err)
			}
		}
	})
}

func TestReadOfUsageAlwaysCallsANode(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c, read := newClient(t, limiter), client.CheckRequest{Key: "k", Cost: client.Cost(0), Explain: true}
		exhaust(t, c, "k")
		if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Explain: true}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if d, err := c.Check(t.Context(), read); err != nil || d.Cached {
				t.Errorf("Check: %+v, %v", d, err)
			}
			if d, err := c.CheckAll(t.Context(), read); err != nil || d.Tightest().Cached {
				t.Errorf("CheckAll: %+v, %v", d, err)
			}
		}
	})
}

// If the call that renews a denial takes the last unit, the client makes the next denial from its answer.
func TestDenialAfterTheLastUnitHasTheWaitOfItsWindow(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		lastUnit := deniedByTheMinute(true)
		lastUnit.Allowed, lastUnit.Reason, lastUnit.RetryAfterMs, lastUnit.Windows[1].RetryAfterMs = true, 0, nil, nil
		answers := []*sluicev1.Decision{deniedByTheMinute(true), lastUnit}
		limiter.Decide = func(*sluicev1.CheckRequest) (d *sluicev1.Decision) {
			d, answers = answers[0], answers[1:]
			return d
		}
		c, check := newClient(t, limiter), explainedCalls["Check"]
		check(t.Context(), c)
		pass(time.Second)
		allowed, err := check(t.Context(), c)
		if err != nil || !allowed.Allowed || allowed.Windows[1].RetryAfter != 0 {
			t.Fatalf("%+v, %v", allowed, err)
		}
		clear(allowed.Windows)
		pass(200 * time.Millisecond)
		if d, err := check(t.Context(), c); err != nil || d.Allowed || !reflect.DeepEqual(d.Windows, windowsAfter(200*time.Millisecond)) {
			t.Errorf("%+v, %v", d, err)
		}
	})
}
