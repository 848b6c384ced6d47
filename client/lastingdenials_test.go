package client_test

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// setOutage makes all calls of the limiter end by hook. nil ends the outage.
func setOutage(limiter *fakelimiter.Limiter, hook fakelimiter.Hook) {
	for _, method := range []string{"Check", "CheckAll", "Acquire", "AcquireAll", "Release"} {
		limiter.Before(method, hook)
	}
}

var unavailable = fakelimiter.Fail(codes.Unavailable)

// A denial that one kind of call has got holds for every kind, under both policies.
func TestDenialOutlivesAnOutage(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, first callKind) {
		limiter.Units, limiter.Wait = 1, 5*time.Second
		open, closed := newClient(t, limiter, failOpen), newClient(t, limiter)
		first.flood(t, open, "k", 1)
		for _, c := range []*client.Client{open, closed} {
			if got := first.flood(t, c, "k", 1); got.denied != 1 {
				t.Fatalf("%+v", got)
			}
		}
		passesAt := time.Now().Add(limiter.Wait)
		setOutage(limiter, fakelimiter.Lose)
		for time.Until(passesAt) > time.Second {
			for name, call := range callKinds {
				for _, c := range []*client.Client{open, closed} {
					d, err := call.do(t.Context(), c, "k")
					if err != nil || d.Allowed || !d.Cached || d.Reason != client.RateLimited || d.RetryAfter != time.Until(passesAt) {
						t.Fatalf("%s, %v before the wait is over: %+v, %v", name, time.Until(passesAt), d, err)
					}
				}
			}
			pass(300 * time.Millisecond)
		}
		if got := callKinds["Check"].flood(t, open, "other", 1); got.failedOpen != 1 {
			t.Errorf("another key: %+v", got)
		}
		pass(time.Until(passesAt))
		if a, b := first.flood(t, open, "k", 1), first.flood(t, closed, "k", 1); a.failedOpen != 1 || b.rejected != 1 {
			t.Errorf("after the wait: %+v with FailOpen, %+v with FailClosed", a, b)
		}
		setOutage(limiter, nil)
	})
}

func TestDeniedFloodCostsOneCallASecond(t *testing.T) {
	for name, hook := range map[string]fakelimiter.Hook{"nodes answer": nil, "outage": fakelimiter.Lose} {
		t.Run(name, func(t *testing.T) {
			forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
				c := newClient(t, limiter, failOpen)
				exhaust(t, c, "k")
				call.flood(t, c, "k", 1)
				limiter.Before(call.method, hook)
				before := len(limiter.Calls(call.method))
				for range 55 {
					pass(100 * time.Millisecond)
					if got := call.flood(t, c, "k", 10); got.denied != 10 {
						t.Fatalf("%+v", got)
					}
				}
				// In an outage, the client also calls to free the slots of runs whose answers were lost.
				freesSlots := hook != nil && (call.method == "Acquire" || call.method == "AcquireAll")
				if n := len(limiter.Calls(call.method)) - before; n < 5 || n > 5 && !freesSlots {
					t.Errorf("5.5 s cost %d calls, want 5", n)
				}
				limiter.Before(call.method, nil)
			})
		})
	}
}

func TestWhatADenialCoversInAnOutage(t *testing.T) {
	type req = client.CheckRequest
	cost, search := client.Cost, func(n uint32) client.Meters { return client.Meter("search", n) }
	for name, tt := range map[string]struct {
		taken, denied req
		covered, not  []req
	}{
		"an empty window": {
			req{Cost: cost(10)}, req{},
			[]req{{}, {Cost: cost(0)}, {Cost: cost(7)}, {Explain: true}, {Meters: search(2)}},
			[]req{{Tier: "pro"}, {Limits: client.PerMinute(5)}, {Cost: cost(0), Meters: search(1)}},
		},
		"too little left": {
			req{Cost: cost(8)}, req{Cost: cost(3)},
			[]req{{Cost: cost(3)}, {Cost: cost(4)}},
			[]req{{}, {Cost: cost(2)}},
		},
		"a meter": {
			req{Meters: search(4)}, req{Meters: search(2)},
			[]req{{Meters: search(2)}, {Cost: cost(0), Meters: search(3).And(tokens(9))}},
			[]req{{}, {Meters: search(1)}, {Meters: tokens(9)}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Meters = map[string]uint32{"search": 5}
				c := newClient(t, limiter, failOpen)
				check := func(r req) client.Decision {
					r.Key = "k"
					d, err := c.Check(t.Context(), r)
					if err != nil {
						t.Fatal(err)
					}
					return d
				}
				if !check(tt.taken).Allowed || check(tt.denied).Allowed {
					t.Fatal("the limit is not reached")
				}
				setOutage(limiter, unavailable)
				pass(3 * time.Second)
				for _, r := range tt.covered {
					if d := check(r); d.Allowed || d.Final() {
						t.Errorf("%+v: %+v, want a denial with a wait", r, d)
					}
				}
				for _, r := range tt.not {
					if d := check(r); !d.Allowed {
						t.Errorf("%+v: %+v, want it to fail open", r, d)
					}
				}
			})
		})
	}
}

func TestWhatEndsADenialBeforeAnOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*testing.T, *fakelimiter.Limiter, *client.Client, *client.Lease)
		ends   bool
	}{
		"a raised limit": {func(t *testing.T, limiter *fakelimiter.Limiter, c *client.Client, _ *client.Lease) {
			limiter.Units = 100
			pass(2 * time.Second)
			mustCheck(t, c, "k")
		}, true},
		"a refund": {func(t *testing.T, _ *fakelimiter.Limiter, _ *client.Client, l *client.Lease) {
			_ = l.Settle(t.Context(), 9)
		}, true},
		"the reserved cost": {func(t *testing.T, _ *fakelimiter.Limiter, _ *client.Client, l *client.Lease) {
			_ = l.Settle(t.Context(), 10)
		}, false},
		"settled tokens": {func(t *testing.T, _ *fakelimiter.Limiter, _ *client.Client, l *client.Lease) {
			_ = l.SettleMeters(t.Context(), nil, tokens(1))
		}, false},
		"a request that leaves the windows out": {func(t *testing.T, _ *fakelimiter.Limiter, c *client.Client, _ *client.Lease) {
			if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(0), Meters: tokens(1)}); !d.Allowed {
				t.Fatalf("%+v, %v", d, err)
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := newClient(t, limiter, failOpen)
				l := acquire(t, c, client.AcquireRequest{Key: "k", RequestCost: client.Cost(10), Meters: tokens(50), WithoutSlot: true})
				if got := callKinds["Check"].flood(t, c, "k", 1); got.denied != 1 {
					t.Fatalf("%+v", got)
				}
				tt.change(t, limiter, c, l)
				setOutage(limiter, unavailable)
				if got := callKinds["Check"].flood(t, c, "k", 1); (got.failedOpen == 1) != tt.ends {
					t.Errorf("%+v; want the denial to have ended: %v", got, tt.ends)
				}
			})
		})
	}
}

func TestExhaustedOrganizationDeniesItsOtherKeysInAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, failOpen)
		exhaust(t, c, "org")
		setOutage(limiter, unavailable)
		for range 2 { // the second is repeated without a call
			all, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "new"}, client.CheckRequest{Key: "org"})
			if err != nil || all.Allowed || !all.Decided() || all.Each[0].Decided() || all.Tightest().Reason != client.RateLimited {
				t.Errorf("%+v, %v", all, err)
			}
		}
	})
}

// A node would reserve what is left for a request whose minimum fits.
func TestADenialInAnOutageSparesASmallMinimum(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Meters = map[string]uint32{"tokens": 100}
		c := newClient(t, limiter, failOpen)
		reserve := func(minimum uint32) bool {
			g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", Meters: tokens(90), MinMeters: tokens(minimum), WithoutSlot: true})
			if err != nil {
				t.Fatal(err)
			}
			return g.Granted
		}
		if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Meters: tokens(70)}); err != nil || reserve(40) {
			t.Fatalf("40 of 30 tokens were granted, or %v", err)
		}
		setOutage(limiter, unavailable)
		if fits, tooLarge := reserve(30), reserve(31); !fits || tooLarge {
			t.Errorf("with 30 tokens left, a minimum of 30 passes: %t, and one of 31: %t", fits, tooLarge)
		}
		setOutage(limiter, nil)
	})
}

// A node would answer these otherwise than the run that it has just denied.
func TestRunsThatAnEmptyWindowDoesNotDeny(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Meters = map[string]uint32{"tokens": 100}
		c := newClient(t, limiter)
		first := client.AcquireRequest{Key: "k", RunID: "first", RequestCost: client.Cost(10), Meters: tokens(5)}
		acquire(t, c, first)
		next := first
		next.RunID = ""
		for _, cached := range []bool{false, true} {
			if g, err := c.Acquire(t.Context(), next); err != nil || g.Reason != client.RateLimited || g.Decision.Cached != cached {
				t.Fatalf("%+v, %v", g, err)
			}
		}
		flexible := next
		flexible.Meters, flexible.MinMeters = tokens(101), tokens(100)
		if g, err := c.Acquire(t.Context(), flexible); err != nil || !g.Decision.Cached {
			t.Errorf("a minimum within the limit is denied in the same way: %+v, %v", g, err)
		}
		if g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k"}); err != nil || !g.Granted {
			t.Errorf("a run that takes no units: %+v, %v", g, err)
		}
		wrong := next
		wrong.TTL = time.Hour
		if _, err := c.Acquire(t.Context(), wrong); err == nil {
			t.Error("a run with a wrong TTL got no error")
		}
		next.Meters = tokens(101)
		if g, err := c.Acquire(t.Context(), next); err != nil || !g.Final() {
			t.Errorf("more tokens than the limit: %+v, %v", g, err)
		}
		if g, err := c.Acquire(t.Context(), first); err != nil || !g.Granted {
			t.Errorf("joining a run: %+v, %v", g, err)
		}
	})
}

func TestWithoutDenyCacheNoDenialOutlivesAnOutage(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		c := newClient(t, limiter, failOpen, client.WithoutDenyCache())
		exhaust(t, c, "k")
		setOutage(limiter, unavailable)
		if got := call.flood(t, c, "k", 1); got.failedOpen != 1 {
			t.Errorf("%+v", got)
		}
		setOutage(limiter, nil)
	})
}
