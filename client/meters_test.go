package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func tokens(n uint32) client.Meters { return client.Meter("tokens", n) }

// metered runs f as bubble does, with a limiter that gives each key 1000 tokens and 1 search.
func metered(t *testing.T, f func(t *testing.T, limiter *fakelimiter.Limiter)) {
	t.Helper()
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Meters = map[string]uint32{"tokens": 1000, "search": 1}
		f(t, limiter)
	})
}

// waysToAsk are all calls that take a request with limits and meters, for the key k.
var waysToAsk = map[string]func(context.Context, *client.Client, client.Limits, client.Meters) (client.Decision, error){
	"stream": func(ctx context.Context, c *client.Client, l client.Limits, m client.Meters) (client.Decision, error) {
		return c.Check(ctx, client.CheckRequest{Key: "k", Limits: l, Meters: m})
	},
	"unary": func(ctx context.Context, c *client.Client, l client.Limits, m client.Meters) (client.Decision, error) {
		return c.Check(alone(ctx), client.CheckRequest{Key: "k", Limits: l, Meters: m})
	},
	"CheckAll": func(ctx context.Context, c *client.Client, l client.Limits, m client.Meters) (client.Decision, error) {
		d, err := c.CheckAll(ctx, client.CheckRequest{Key: "other"}, client.CheckRequest{Key: "k", Limits: l, Meters: m})
		return d.Tightest(), err
	},
	"Start": func(ctx context.Context, c *client.Client, l client.Limits, m client.Meters) (client.Decision, error) {
		return decisionOf(c.Start(ctx, client.RunRequest{Key: "k", Limits: l, Meters: m}))
	},
	"reservation": func(ctx context.Context, c *client.Client, l client.Limits, m client.Meters) (client.Decision, error) {
		return decisionOf(c.Acquire(ctx, client.AcquireRequest{Key: "k", Limits: l, Meters: m, WithoutSlot: true}))
	},
	"AcquireAll": func(ctx context.Context, c *client.Client, l client.Limits, m client.Meters) (client.Decision, error) {
		g, err := c.AcquireAll(ctx, client.AcquireRequest{Key: "other"}, client.AcquireRequest{Key: "k", Limits: l, Meters: m})
		return decisionOf(g.Tightest(), err)
	},
}

func decisionOf(g client.Grant, err error) (client.Decision, error) {
	g.Decision.Allowed = g.Granted
	return g.Decision, err
}

func TestEachCallTakesMeters(t *testing.T) {
	for name, ask := range waysToAsk {
		t.Run(name, func(t *testing.T) {
			metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c, meters := newClient(t, limiter), tokens(600).And(client.Meter("images", 1))
				d, err := ask(t.Context(), c, client.Limits{}, meters)
				want := map[string]client.MeterState{"images": {}, "tokens": {Limit: 1000, Remaining: 400, Reset: time.Minute}}
				if err != nil || !d.Allowed || d.DeniedBy != "" || !reflect.DeepEqual(d.Meters, want) {
					t.Fatalf("600 of 1000: %+v, %v", d, err)
				}
				d, err = ask(t.Context(), c, client.Limits{}, meters)
				m := d.Meters["tokens"]
				if err != nil || d.Allowed || d.DeniedBy != "tokens" || m.Reason != client.RateLimited || m.RetryAfter != limiter.Wait || m.Windows[0].Used != 600 {
					t.Errorf("600 of 400: %+v, %v", d, err)
				}
			})
		})
	}
}

func TestWrongMetersNeverPass(t *testing.T) {
	nine := client.Meters{}
	for i := range 9 {
		nine = nine.And(client.Meter(fmt.Sprint("m", i), 1))
	}
	minute, long := client.PerMinute(60), client.PerMinute(60)
	for i := range 8 {
		long = long.Meter(fmt.Sprint(strings.Repeat("m", 30), i), minute)
	}
	wrong := []client.CheckRequest{
		{Meters: client.Meter("sk_live_1", 1)}, {Meters: client.Meter("", 1)}, {Meters: client.Meter("requests", 1)}, {Meters: client.Meter("a=1;b", 1)},
		{Meters: client.MetersOf(map[string]uint32{"\xff": 1})}, {Meters: nine}, {Meters: tokens(1_000_000_001)}, {Meters: tokens(math.MaxUint32).And(tokens(2))},
		{Limits: minute.Meter("sk_live_1", minute)}, {Limits: minute.Meter("a=1/1m;b", minute)}, {Limits: minute.Meter("tokens", client.Limits{})},
		{Limits: minute.Meter("tokens", minute.Runs(1))}, {Limits: client.Limits{}.Meter("tokens", minute)}, {Limits: long},
	}
	metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		for name, ask := range waysToAsk {
			for _, req := range wrong {
				d, err := ask(t.Context(), c, req.Limits, req.Meters)
				if d.Allowed || err == nil || errors.Is(err, client.ErrUndecided) || strings.Contains(fmt.Sprint(req, err), "sk_live") {
					t.Errorf("%s of %v: %+v, %v", name, req, d, err)
				}
			}
		}
	})
}

func TestMetersAreValues(t *testing.T) {
	m := tokens(1500).And(client.Meter("search", 1)).And(tokens(500))
	want := map[string]uint32{"search": 1, "tokens": 2000}
	if m != client.MetersOf(want) || !maps.Equal(maps.Collect(m.All()), want) || client.MetersOf(nil) != (client.Meters{}) {
		t.Errorf("%v, want %v", m, want)
	}
	req, read := client.CheckRequest{Key: "secret", Meters: m}, client.CheckRequest{}
	if b, err := json.Marshal(req); err != nil || json.Unmarshal(b, &read) != nil || read != req {
		t.Errorf("%s reads as %v (%v)", b, read, err)
	}
	if err := m.UnmarshalText([]byte("5;tokens=1")); err == nil {
		t.Error("a cost is read as meters")
	}
	for _, r := range []any{req, client.AcquireRequest{Key: "secret", Meters: m}, client.RunRequest{Key: "secret", Meters: m}} {
		if s := fmt.Sprintf("%#v", r); !strings.Contains(s, "meters=search=1;tokens=2000") || strings.Contains(s, "secret") {
			t.Errorf("a request is written as %s", s)
		}
	}
	var log strings.Builder
	slog.New(slog.NewTextHandler(&log, nil)).Info("", "d", client.Decision{DeniedBy: "tokens", Meters: map[string]client.MeterState{"tokens": {Remaining: 7}}})
	if s := log.String(); !strings.Contains(s, "d.denied_by=tokens") || !strings.Contains(s, "d.meters.tokens.remaining=7") {
		t.Errorf("a decision is logged as %s", s)
	}
}

func TestLimitsWithMeters(t *testing.T) {
	minute, day := client.PerMinute(100_000), client.PerDay(2_000_000)
	for want, got := range map[string]client.Limits{
		"=60/1m;tokens=100000/1m":                          client.PerMinute(60).Meter("tokens", minute),
		"=60/1m;5;tokens=100000/1m,2000000/1d":             client.PerMinute(60).Meter("tokens", minute.And(day)).Runs(5),
		"=60/1m,9/1s;2;a=1/1s;tokens=100000/1m,2000000/1d": client.PerMinute(60).Runs(2).Meter("tokens", minute).And(client.PerSecond(9).Meter("tokens", day).Meter("a", client.PerSecond(1))),
	} {
		if got.String() != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestTightestMeters(t *testing.T) {
	roomy, low := client.MeterState{Limit: 100, Remaining: 90}, client.MeterState{Limit: 1000, Remaining: 5}
	denies := client.MeterState{Limit: 1000, Remaining: 500, Reason: client.RateLimited, RetryAfter: time.Second}
	each := []client.Decision{
		{Meters: map[string]client.MeterState{"a": {}, "b": low, "c": low}}, {}, {Meters: map[string]client.MeterState{"a": roomy, "b": roomy, "c": denies, "d": {}}},
	}
	want := map[string]client.MeterState{"a": roomy, "b": low, "c": denies, "d": {}}
	if got := (client.AllDecision{Each: each}).Tightest().Meters; !reflect.DeepEqual(got, want) || len(each[0].Meters) != 3 {
		t.Errorf("%+v, want %+v; the first key has %+v", got, want, each[0].Meters)
	}
}

func TestDenialWithMetersAnswersOnlyTheSameRequest(t *testing.T) {
	metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c, search := newClient(t, limiter), client.Meter("search", 1)
		check := func(cost *uint32, m client.Meters) client.Decision {
			t.Helper()
			d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: cost, Meters: m})
			if err != nil {
				t.Fatal(err)
			}
			return d
		}
		lease := acquire(t, c, client.AcquireRequest{Key: "k", Meters: search})
		clear(check(nil, search).Meters) // the caller owns them
		pass(300 * time.Millisecond)
		clear(check(nil, search).Meters)
		d, wait := check(nil, search), limiter.Wait-300*time.Millisecond
		if m := d.Meters["search"]; !d.Cached || d.DeniedBy != "search" || d.RetryAfter != wait || m.RetryAfter != wait || m.Reset != wait || d.Reset != 0 || d.Remaining != 10 {
			t.Errorf("the same request: %+v", d)
		}
		for _, d := range []client.Decision{check(client.Cost(0), search), check(nil, search.And(tokens(2))), check(nil, search.And(tokens(2)))} {
			if d.Cached || d.Allowed {
				t.Errorf("other costs: %+v", d)
			}
		}
		if err := lease.SettleMeters(t.Context(), nil, client.Meter("search", 0)); err != nil || !check(nil, search).Allowed {
			t.Errorf("still denied after a settlement (%v)", err)
		}
		if check(nil, search).Allowed || !check(client.Cost(8), client.Meters{}).Allowed || !check(nil, client.Meters{}).Allowed {
			t.Error("the denial of a meter answers a request without")
		}
		if check(nil, client.Meters{}).Allowed || check(nil, tokens(1)).Cached || !check(client.Cost(0), tokens(1)).Allowed {
			t.Error("the denial of the windows answers a request with meters")
		}
	})
}

func TestHoldersSettleEachMeter(t *testing.T) {
	metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		lease := acquire(t, c, client.AcquireRequest{Key: "k", RequestCost: client.Cost(3), Meters: tokens(900).And(client.Meter("search", 1))})
		shared, attached := lease.Share(), c.Attach(lease.ID(), 0)
		if err := errors.Join(lease.SettleMeters(t.Context(), client.Cost(2), tokens(5).And(client.Meter("images", 4))), shared.SettleMeters(t.Context(), nil, tokens(70))); err != nil {
			t.Fatal(err)
		}
		limiter.Before("Release", fakelimiter.Fail(codes.Unavailable))
		if err := attached.Release(t.Context()); !errors.Is(err, client.ErrUndecided) {
			t.Errorf("in an outage: %v", err)
		}
		limiter.Before("Release", nil)
		pass(time.Second)
		got := []uint32{limiter.Used(), limiter.MeterUsed("k", "tokens"), limiter.MeterUsed("k", "images"), limiter.MeterUsed("k", "search")}
		if want := []uint32{2, 70, 4, 1}; !reflect.DeepEqual(got, want) {
			t.Errorf("requests, tokens, images and search are %v, want %v", got, want)
		}
	})
}

func TestSlotIsFreeIfNothingIsSettled(t *testing.T) {
	metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		limiter.Before("Release", func(_ context.Context, m proto.Message) error {
			if req := m.(*sluicev1.ReleaseRequest); req.GetMeters()["unknown"] > 0 || req.GetCost() > 1_000_000_000 {
				return status.Error(codes.InvalidArgument, "the node refuses")
			}
			return nil
		})
		for _, tt := range []struct {
			cost  *uint32
			used  client.Meters
			ended bool // the lease, before it is settled
			says  string
		}{
			{nil, client.Meter("unknown", 1), false, "the node refuses"},
			{client.Cost(math.MaxUint32), client.Meters{}, false, "the node refuses"},
			{nil, client.Meter("Tokens", 1), false, "small letter"},
			{nil, tokens(1), true, "meters does not count"},
		} {
			lease := acquire(t, c, client.AcquireRequest{Key: "k", Meters: tokens(10)})
			if tt.ended {
				limiter.End(lease.ID())
			}
			if err := lease.SettleMeters(t.Context(), tt.cost, tt.used); !errors.Is(err, client.ErrNotSettled) || !strings.Contains(err.Error(), tt.says) || len(limiter.Held()) > 0 {
				t.Errorf("settling %v: %v; held are %v", tt.used, err, limiter.Held())
			}
		}
		late := acquire(t, c, client.AcquireRequest{Key: "k"})
		if err := errors.Join(late.Settle(t.Context(), 0), late.SettleMeters(t.Context(), nil, tokens(1))); !errors.Is(err, client.ErrNotSettled) {
			t.Errorf("meters after the release: %v", err)
		}
		twice := acquire(t, c, client.AcquireRequest{Key: "k", Meters: tokens(10)})
		for _, tt := range []struct {
			used client.Meters
			want error
		}{
			{tokens(5).And(client.Meter("search", 2)), nil},
			{tokens(7), client.ErrNotSettled},
			{client.Meter("images", 1), client.ErrNotSettled},
			{tokens(5), nil},
		} {
			if err := twice.SettleMeters(t.Context(), nil, tt.used); !errors.Is(err, tt.want) {
				t.Errorf("settling %v: %v, want %v", tt.used, err, tt.want)
			}
		}
		if err := c.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestMetersOfALeaseThatNobodyGotAreGivenBack(t *testing.T) {
	metered(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		acquire(t, c, client.AcquireRequest{Key: "busy", RunID: "r"})
		if _, err := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "k", Meters: tokens(7)}, client.AcquireRequest{Key: "busy", RunID: "r", NoJoin: true}); !errors.Is(err, client.ErrRunning) {
			t.Fatal(err)
		}
		limiter.After("Acquire", fakelimiter.Lose)
		if _, err := c.Start(t.Context(), client.RunRequest{Key: "k", Meters: tokens(900)}); !errors.Is(err, client.ErrUndecided) {
			t.Fatal(err)
		}
		limiter.After("Acquire", nil)
		pass(time.Second)
		if used := limiter.MeterUsed("k", "tokens"); used != 0 || len(limiter.HeldBy("k")) > 0 {
			t.Errorf("%d tokens are counted, and %v held", used, limiter.HeldBy("k"))
		}
	})
}
