package client_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A naiveLimiter decides for one key by a list of all requests that it has allowed.
type naiveLimiter struct {
	tiers map[string][]naiveWindow
	hits  []naiveHit // in their order
}

type naiveWindow struct {
	limit uint32
	per   time.Duration
}

type naiveHit struct {
	at    time.Time
	units uint32
}

// left returns how many units a window lets pass at now.
func (l *naiveLimiter) left(w naiveWindow, now time.Time) uint32 {
	var used uint32
	for _, h := range l.hits {
		if now.Sub(h.at) < w.per {
			used += h.units
		}
	}
	return w.limit - min(used, w.limit)
}

// wait returns how long it takes until a window lets cost pass if no other request comes.
func (l *naiveLimiter) wait(w naiveWindow, cost uint32, now time.Time) time.Duration {
	if l.left(w, now) >= cost {
		return 0
	}
	for _, h := range l.hits {
		if leaves := h.at.Add(w.per); leaves.After(now) && l.left(w, leaves) >= cost {
			return leaves.Sub(now)
		}
	}
	panic("the cost is above the limit")
}

// decide returns the decision at now. If count is set it counts an allowed request.
func (l *naiveLimiter) decide(req *sluicev1.CheckRequest, now time.Time, count bool) *sluicev1.Decision {
	units := uint32(1)
	if req.Cost != nil {
		units = *req.Cost
	}
	windows := l.tiers[req.GetTier()]
	cost := max(units, 1)
	var wait time.Duration
	for _, w := range windows {
		wait = max(wait, l.wait(w, cost, now))
	}
	d := &sluicev1.Decision{Allowed: wait == 0, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	if d.Allowed && count && units > 0 {
		l.hits = append(l.hits, naiveHit{now, units})
	}
	binding := slices.MinFunc(windows, func(a, b naiveWindow) int { return int(l.left(a, now)) - int(l.left(b, now)) })
	d.Remaining = l.left(binding, now)
	grows := time.Duration(-1)
	for _, w := range windows {
		each := &sluicev1.WindowState{Limit: w.limit, PerMs: uint32(w.per.Milliseconds()), Remaining: l.left(w, now)}
		if each.Remaining < w.limit {
			each.ResetAfterMs = uint32(l.wait(w, each.Remaining+1, now).Milliseconds())
		}
		if req.GetExplain() {
			d.Windows = append(d.Windows, each)
		}
		if reset := time.Duration(each.ResetAfterMs); each.Remaining == d.Remaining && reset > grows {
			grows, d.Limit, d.ResetAfterMs = reset, w.limit, each.ResetAfterMs
		}
	}
	if !d.Allowed {
		d.Reason = sluicev1.Reason_REASON_RATE_LIMITED
		d.ResetAfterMs, d.RetryAfterMs = uint32(wait.Milliseconds()), new(uint32(wait.Milliseconds()))
	}
	return d
}

// Random requests of two clients: each denial that one repeats is what the limiter would have answered. With one client
// the key also changes between tiers.
func TestRepeatedDenialsAreWhatTheLimiterWouldSay(t *testing.T) {
	shorttest.Skip(t)
	repeated, seeds := 0, racetest.Few(100)
	for seed := range uint64(seeds) {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			limiter.Slots = 1000
			random := rand.New(rand.NewPCG(seed, 0))
			model := &naiveLimiter{tiers: map[string][]naiveWindow{
				"": {{20, 2 * time.Second}}, "burst": {{5, 500 * time.Millisecond}, {20, 2 * time.Second}},
			}}
			limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision { return model.decide(req, time.Now(), true) }
			clients, tiers := []*client.Client{newClient(t, limiter)}, []string{"", "", "burst"}
			if seed%2 == 1 {
				clients, tiers = append(clients, newClient(t, limiter)), tiers[seed%3:][:1]
			}
			for step := range 200 {
				c, tier := clients[random.IntN(len(clients))], tiers[random.IntN(len(tiers))]
				costs := []uint32{0, 1, 1, 2, 5, 19, 20}
				if tier != "" {
					costs = costs[:5]
				}
				cost := costs[random.IntN(len(costs))]
				now := time.Now()
				want := model.decide(&sluicev1.CheckRequest{Tier: tier, Cost: &cost}, now, false)
				var got client.Decision
				var err error
				switch req := (client.CheckRequest{Key: "k", Tier: tier, Cost: &cost}); random.IntN(6) {
				case 0:
					_, err = c.Acquire(t.Context(), client.AcquireRequest{Key: "k", Tier: tier, RunID: fmt.Sprint(step), RequestCost: &cost})
					if err != nil {
						t.Fatalf("seed %d, step %d: %v", seed, step, err)
					}
					continue
				case 1:
					got, err = c.Check(alone(t.Context()), req)
				default:
					got, err = c.Check(t.Context(), req)
				}
				if err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
				retry := time.Duration(want.GetRetryAfterMs()) * time.Millisecond
				if got.Cached {
					repeated++
					if want.Allowed || got.Allowed || got.Limit != want.Limit || got.Remaining != want.Remaining || got.RetryAfter != retry || got.Reset != retry || got.Windows != nil {
						t.Fatalf("seed %d, step %d: tier %q, cost %d: repeated %+v; the limiter would say %v", seed, step, tier, cost, got, want)
					}
				}
				if got.Allowed != want.Allowed {
					t.Fatalf("seed %d, step %d: allowed %v, the limiter says %v", seed, step, got.Allowed, want)
				}
				if random.IntN(3) == 0 {
					pass(time.Duration(random.IntN(200)) * time.Millisecond)
				}
			}
		})
	}
	if repeated < 5*seeds {
		t.Errorf("only %d denials were repeated", repeated)
	}
}

// What passes in a larger tier makes the wait of a remembered denial longer.
func TestDenialIsOutdatedByWhatWasAllowedSince(t *testing.T) {
	for name, allow := range map[string]func(*testing.T, *client.Client) error{
		"by a check": func(t *testing.T, c *client.Client) error {
			_, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Tier: "large", Cost: client.Cost(19)})
			return err
		},
		"by a run": func(t *testing.T, c *client.Client) error {
			_, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", Tier: "large", RunID: "r", RequestCost: client.Cost(19)})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				model := &naiveLimiter{tiers: map[string][]naiveWindow{"": {{1, 2 * time.Second}}, "large": {{20, 2 * time.Second}}}}
				limiter.Decide = func(req *sluicev1.CheckRequest) *sluicev1.Decision { return model.decide(req, time.Now(), true) }
				c := newClient(t, limiter)
				mustCheck(t, c, "k")
				pass(1500 * time.Millisecond)
				one := client.CheckRequest{Key: "k"}
				if d, err := c.Check(t.Context(), one); err != nil || d.RetryAfter != 500*time.Millisecond {
					t.Fatalf("at first: %+v, %v", d, err)
				}
				if err := allow(t, c); err != nil {
					t.Fatal(err)
				}
				pass(3 * time.Millisecond)
				if d, err := c.Check(t.Context(), one); err != nil || d.Remaining != 0 || d.RetryAfter != 1997*time.Millisecond {
					t.Errorf("%+v, %v; want nothing left, and 1997 ms to wait", d, err)
				}
			})
		})
	}
}
