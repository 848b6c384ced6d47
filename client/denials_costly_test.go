package client_test

import (
	"context"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A costlyCall asks for a cost and for tokens of the key k.
type costlyCall func(ctx context.Context, c *client.Client, cost, tokenCount uint32) (client.Decision, error)

// costlyCalls are named after their gRPC methods.
var costlyCalls = map[string]costlyCall{
	"Check": func(ctx context.Context, c *client.Client, cost, tokenCount uint32) (client.Decision, error) {
		return c.Check(ctx, client.CheckRequest{Key: "k", Cost: &cost, Meters: tokens(tokenCount)})
	},
	"CheckAll": func(ctx context.Context, c *client.Client, cost, tokenCount uint32) (client.Decision, error) {
		all, err := c.CheckAll(ctx, client.CheckRequest{Key: "k", Cost: &cost, Meters: tokens(tokenCount)},
			client.CheckRequest{Key: "other", Cost: client.Cost(0), Meters: tokens(1)})
		if err != nil {
			return client.Decision{}, err
		}
		return all.Each[0], nil
	},
	"Acquire": func(ctx context.Context, c *client.Client, cost, tokenCount uint32) (client.Decision, error) {
		g, err := c.Acquire(ctx, client.AcquireRequest{Key: "k", RequestCost: &cost, Meters: tokens(tokenCount), WithoutSlot: true})
		return g.Decision, err
	},
}

type askFunc func(cost, tokenCount uint32) client.Decision

// withFewLeft runs f for each kind of call, after k has used 7 of its 10 units and 700 of its 1000 tokens.
// ask makes that call, and calls returns how many have reached the limiter.
func withFewLeft(t *testing.T, f func(t *testing.T, c *client.Client, ask askFunc, calls func() int)) {
	t.Helper()
	for method, call := range costlyCalls {
		t.Run(method, func(t *testing.T) {
			metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := newClient(t, limiter)
				if d, err := costlyCalls["Check"](t.Context(), c, 7, 700); err != nil || !d.Allowed {
					t.Fatalf("%+v, %v", d, err)
				}
				before := len(limiter.Calls(method))
				ask := func(cost, tokenCount uint32) client.Decision {
					t.Helper()
					d, err := call(t.Context(), c, cost, tokenCount)
					if err != nil {
						t.Fatal(err)
					}
					return d
				}
				f(t, c, ask, func() int { return len(limiter.Calls(method)) - before })
			})
		})
	}
}

func TestFloodOfACostlyRequestCostsOneCallASecond(t *testing.T) {
	for name, tt := range map[string]struct {
		costs, tokenCounts []uint32
	}{
		"the windows deny":     {[]uint32{5}, []uint32{1}},
		"a meter denies":       {[]uint32{1}, []uint32{500}},
		"seven costs":          {[]uint32{4, 5, 6, 7, 8, 9, 10}, []uint32{1}},
		"six counts of tokens": {[]uint32{1}, []uint32{400, 500, 600, 700, 800, 900}},
	} {
		t.Run(name, func(t *testing.T) {
			withFewLeft(t, func(t *testing.T, _ *client.Client, ask askFunc, calls func() int) {
				requests := len(tt.costs) * len(tt.tokenCounts)
				flood := func(rounds int) {
					for range rounds {
						for i := range requests {
							d := ask(tt.costs[i%len(tt.costs)], tt.tokenCounts[i%len(tt.tokenCounts)])
							if d.Reason != client.RateLimited || d.Remaining != 3 || d.Meters["tokens"].Remaining != 300 {
								t.Fatalf("%+v", d)
							}
						}
						time.Sleep(20 * time.Millisecond)
					}
				}
				if flood(50); calls() != 13*requests {
					t.Errorf("%d calls until the flood was detected, want %d", calls(), 13*requests)
				}
				before := calls()
				if flood(250); calls()-before != 5*requests {
					t.Errorf("%d calls in 5 s, want %d", calls()-before, 5*requests)
				}
			})
		})
	}
}

var deniedRequests = map[string]struct{ cost, units uint32 }{
	"the windows deny": {5, 300},
	"a meter denies":   {2, 500},
}

func TestDenialOfACostlyRequestLetsCheaperOnesPass(t *testing.T) {
	for name, tt := range deniedRequests {
		t.Run(name, func(t *testing.T) {
			withFewLeft(t, func(t *testing.T, _ *client.Client, ask askFunc, _ func() int) {
				for i := range 20 {
					if d := ask(tt.cost, tt.units); d.Cached != (i > 10) {
						t.Fatalf("request %d of a burst: %+v", i, d)
					}
				}
				if d := ask(2, 300); !d.Allowed {
					t.Errorf("a request that fits: %+v", d)
				}
				if d := ask(tt.cost, tt.units); d.Cached || d.Meters["tokens"].Remaining != 0 {
					t.Errorf("the costly request still gets the old numbers: %+v", d)
				}
			})
		})
	}
}

// Another client's cheaper request could change the numbers at any moment.
func TestCostlyRequestGetsFreshNumbersOnceItsFloodIsOver(t *testing.T) {
	for name, tt := range deniedRequests {
		t.Run(name, func(t *testing.T) {
			withFewLeft(t, func(t *testing.T, _ *client.Client, ask askFunc, _ func() int) {
				for range 100 {
					ask(tt.cost, tt.units)
				}
				time.Sleep(1100 * time.Millisecond)
				for i := range 50 {
					if d := ask(tt.cost, tt.units); d.Allowed || d.Cached {
						t.Fatalf("request %d at ten a second: %+v", i, d)
					}
					time.Sleep(100 * time.Millisecond)
				}
			})
		})
	}
}

// Another client may settle the reservation at any moment.
func TestCostlyRequestThatWaitsForAReservationIsAlwaysSent(t *testing.T) {
	withFewLeft(t, func(t *testing.T, c *client.Client, ask askFunc, _ func() int) {
		acquire(t, c, client.AcquireRequest{Key: "k", RequestCost: client.Cost(1), Meters: tokens(200), WithoutSlot: true})
		for range 20 {
			if d := ask(1, 250); d.Reason != client.RateLimited || d.Cached {
				t.Errorf("%+v", d)
			}
		}
	})
}

func TestDenialThatShowsMoreRoomOutdatesTheOthers(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		model := &naiveLimiter{tiers: map[string][]naiveWindow{"": {{10, time.Minute}}}}
		limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision { return model.decide(req, time.Now(), true) }
		c := newClient(t, limiter)
		exhaust(t, c, "k")
		model.tiers[""][0].limit = 12
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(5)}); err != nil || d.Allowed || d.Remaining != 2 {
			t.Fatalf("%+v, %v", d, err)
		}
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || !d.Allowed {
			t.Errorf("one of the two new units: %+v, %v", d, err)
		}
	})
}

// When a denial ends, the waiting callers take turns even if many units are left. With none left, the second
// still asks, because only a node knows how long a costly request has to wait.
func TestCallersOfACostlyRequestTakeTurns(t *testing.T) {
	for _, limit := range []uint32{100, 150} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			model := &naiveLimiter{tiers: map[string][]naiveWindow{"": {{limit, 500 * time.Millisecond}}}}
			limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision { return model.decide(req, time.Now(), true) }
			limiter.After("Check", during(func() { time.Sleep(time.Millisecond) }))
			c, costly := newClient(t, limiter), client.CheckRequest{Key: "k", Cost: client.Cost(100)}
			for i := range 30 {
				if d, err := c.Check(t.Context(), costly); err != nil || d.Allowed != (i == 0) {
					t.Fatalf("%+v, %v", d, err)
				}
			}
			pass(500 * time.Millisecond)
			before, results := len(limiter.Calls("Check")), make(chan checkResult)
			for range 10 {
				go func() {
					d, err := c.Check(t.Context(), costly)
					results <- checkResult{d, err}
				}()
			}
			var got tally
			for range 10 {
				r := <-results
				got.add(t, r.Decision, r.Err)
			}
			if calls := len(limiter.Calls("Check")) - before; calls != 2 || got != (tally{allowed: 1, denied: 9}) {
				t.Errorf("a limit of %d: %+v for %d calls, want one allowed for 2 calls", limit, got, calls)
			}
		})
	}
}
