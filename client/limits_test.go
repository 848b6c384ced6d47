package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// What the limiter is sent is the one spelling that it has for such limits itself.
func TestLimitsAsText(t *testing.T) {
	for _, c := range []struct {
		limits client.Limits
		want   string
	}{
		{client.PerSecond(5), "=5/1s"},
		{client.PerMinute(60), "=60/1m"},
		{client.PerHour(1000), "=1000/1h"},
		{client.PerDay(1_000_000_000), "=1000000000/1d"},
		{client.Per(7, 1500*time.Millisecond), "=7/1500ms"},
		{client.Per(7, 90*time.Minute), "=7/90m"},
		{client.Per(7, 30*24*time.Hour), "=7/30d"},
		{client.PerMinute(60).And(client.PerHour(1000)).Runs(5), "=60/1m,1000/1h;5"},
		{client.PerMinute(60).Runs(5).And(client.PerHour(1000)), "=60/1m,1000/1h;5"},
		{client.PerMinute(60).Runs(5).And(client.PerHour(1000).Runs(3)), "=60/1m,1000/1h;3"},
		{client.PerMinute(60).Runs(3).And(client.PerHour(1000).Runs(5)), "=60/1m,1000/1h;3"},
		{client.PerMinute(60).Runs(5).Runs(7), "=60/1m;7"},
		{client.PerMinute(60).Runs(5).Runs(0), "=60/1m"},
		{client.Limits{}.And(client.PerMinute(60)), "=60/1m"},
		{client.PerMinute(60).And(client.Limits{}), "=60/1m"},
	} {
		if c.limits.String() != c.want {
			t.Errorf("%s, want %s", c.limits, c.want)
		}
		if tier, err := policy.ParseCallLimits(c.want); err != nil || tier.Name() != c.want {
			t.Errorf("the limiter has %v for %s: %v", tier, c.want, err)
		}
	}
	if client.PerMinute(60) != client.Per(60, time.Minute) || client.PerMinute(60) == client.PerMinute(61) || (client.Limits{}).String() != "" {
		t.Error("equal limits are not equal, or others are")
	}
}

// Values that no limiter takes must not become others on the way.
func TestLimitsThatTheLimiterRefuses(t *testing.T) {
	for _, l := range []client.Limits{
		client.PerMinute(0), client.PerMinute(1_000_000_001), client.Per(1, 0), client.Per(1, -time.Minute), client.Per(1, 1500*time.Microsecond),
		client.Per(1, 31*24*time.Hour), client.PerMinute(1).And(client.PerMinute(2)), client.PerMinute(1).Runs(100_001), client.Limits{}.Runs(5),
	} {
		if tier, err := policy.ParseCallLimits(l.String()); err == nil {
			t.Errorf("%s is taken as %s", l, tier.Name())
		}
	}
}

func TestRequestsWithLimitsCanBeStored(t *testing.T) {
	for _, want := range []client.AcquireRequest{{Key: "k", Limits: client.PerMinute(60).Runs(5)}, {Key: "k", Tier: "pro"}} {
		b, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		var got client.AcquireRequest
		if err := json.Unmarshal(b, &got); err != nil || got != want {
			t.Errorf("%s is %v again: %v", b, got, err)
		}
	}
	var l client.Limits
	if err := l.UnmarshalText([]byte("pro")); err == nil {
		t.Error("a tier is taken for limits")
	}
}

func TestLimitsTravelAsTheTier(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		var seen counter
		c := newClient(t, limiter, client.WithObserver(client.Observer{Decided: func(_ context.Context, o client.Observation) { seen.add(o.Tier) }}))
		check := client.CheckRequest{Key: "k", Limits: client.PerMinute(60)}
		if _, err := c.Check(t.Context(), check); err != nil {
			t.Fatal(err)
		}
		if _, err := c.CheckAll(t.Context(), check, client.CheckRequest{Key: "other", Tier: "pro"}); err != nil {
			t.Fatal(err)
		}
		l := acquire(t, c, client.AcquireRequest{Key: "k", Limits: client.PerMinute(60).Runs(2)})
		plain := acquire(t, c, client.AcquireRequest{Key: "k", Tier: "pro"})
		pass(15 * time.Second)

		all := limiter.Calls("CheckAll")[0].Request.(*sluicev1.CheckAllRequest).GetChecks()
		got := []string{
			limiter.Calls("Check")[0].Request.(*sluicev1.CheckRequest).GetTier(), all[0].GetTier(), all[1].GetTier(),
			limiter.Calls("Acquire")[0].Request.(*sluicev1.AcquireRequest).GetTier(),
		}
		if want := "[=60/1m =60/1m pro =60/1m;2]"; fmt.Sprint(got) != want {
			t.Errorf("the tiers that were sent are %v, want %s", got, want)
		}
		renewed := map[string]string{}
		for _, r := range limiter.Calls("Renew")[0].Request.(*sluicev1.RenewRequest).GetLeases() {
			renewed[r.GetLeaseId()] = r.GetLimits()
		}
		if len(renewed) != 2 || renewed[l.ID()] != "=60/1m;2" || renewed[plain.ID()] != "" {
			t.Errorf("the renewals have the limits %v", renewed)
		}
		if tiers := seen.take(); len(tiers) != 2 || tiers["(call)"] != 3 || tiers["pro"] != 2 {
			t.Errorf("observers see the tiers %v", tiers)
		}
	})
}

func TestTierAndLimits(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		limits := client.PerMinute(60)
		_, check := c.Check(t.Context(), client.CheckRequest{Key: "k", Tier: "pro", Limits: limits})
		_, run := c.Start(t.Context(), client.RunRequest{Key: "k", Tier: "pro", Limits: limits})
		_, all := c.CheckAll(t.Context(), client.CheckRequest{Key: "k", Tier: "pro", Limits: limits})
		for name, err := range map[string]error{"Check": check, "Start": run, "CheckAll": all} {
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != contract.InvalidRequest {
				t.Errorf("%s: %v", name, err)
			}
		}
		if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Limits: client.Limits{}.Runs(5)}); err == nil {
			t.Error("limits without a window are taken")
		}
		if limiter.Used() != 0 {
			t.Error("something was counted")
		}
	})
}

// A denial is repeated only for the limits by which it was made.
func TestDenialsOfLimits(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units = 1
		c := newClient(t, limiter)
		if _, err := c.Check(t.Context(), client.CheckRequest{Key: "other"}); err != nil {
			t.Fatal(err)
		}
		for _, l := range []client.Limits{client.PerMinute(1), client.PerMinute(1), client.PerMinute(2)} {
			if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Limits: l}); err != nil || d.Allowed {
				t.Errorf("%v, %v", d, err)
			}
		}
		if n := len(limiter.Calls("Check")); n != 3 {
			t.Errorf("the limiter was asked %d times, want 3", n)
		}
	})
}
