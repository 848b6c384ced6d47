package client_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	engine "github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// deniedUntil returns a node's denial by a calendar month that ends at end.
func deniedUntil(end time.Time) *sluicev1.Decision {
	wait := uint32(min(time.Until(end).Milliseconds(), math.MaxUint32))
	return &sluicev1.Decision{
		Limit: 10, Reason: sluicev1.Reason_REASON_RATE_LIMITED, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
		ResetAfterMs: wait, RetryAfterMs: &wait, ResetUnix: end.Unix(), CalendarReset: true,
	}
}

func TestARepeatedDenialLastsUntilTheRenewal(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		end := time.Now().AddDate(0, 0, 60) // too far for the API's milliseconds
		limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision { return deniedUntil(end) }
		c := newClient(t, limiter, failOpen)
		check := func(when string, cached bool) {
			d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
			if err != nil || d.Cached != cached || !d.ResetAt.Equal(end) || d.RetryAfter != time.Until(end) || d.Reset != d.RetryAfter {
				t.Errorf("%s: %+v, %v; want a wait of %v", when, d, err, time.Until(end))
			}
		}
		check("from the node", false)
		pass(300 * time.Millisecond)
		check("from the cache", true)
		setOutage(limiter, unavailable)
		pass(time.Minute)
		check("in an outage", true)
		setOutage(limiter, nil)
	})
}

func TestATierWithARenewalDayFailsOpen(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c, long := newClient(t, limiter, failOpen), strings.Repeat("t", engine.MaxTierName)
		setOutage(limiter, unavailable)
		for tier, valid := range map[string]bool{
			"pro@17": true, long + "@31": true,
			long + "t@31": false, "pro@0": false, "pro@32": false, "pro@07": false, "pro@": false, "@17": false, "pro@1@2": false, "=1/1s@17": false,
		} {
			d, err := c.Check(t.Context(), client.CheckRequest{Key: "k", Tier: tier})
			g, runErr := c.AcquireAll(t.Context(), client.AcquireRequest{Key: "k", Tier: tier, RunID: "run"})
			if d.Allowed != valid || g.Granted != valid {
				t.Errorf("%s: the check has the error %v, and the run %v", tier, err, runErr)
			}
		}
		setOutage(limiter, nil)
	})
}

func TestLimitsCannotHaveCalendarWindows(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, failOpen)
		setOutage(limiter, unavailable)
		for _, req := range []client.CheckRequest{
			{Key: "k", Tier: "=60/1m;tokens=5/calendar_month"},
			{Key: "k", Limits: client.Per(5, engine.CalendarMonth)},
			{Key: "k", Limits: client.Per(5, engine.CalendarDay)},
		} {
			_, err := c.Check(t.Context(), req)
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Field != "/tier" || !strings.Contains(e.Message, "only the policy can have calendar windows") {
				t.Errorf("%+v: %v", req, err)
			}
		}
	})
}

func TestReadingUsageTakesNothingFromTheAllowance(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, failOpen, client.WithAllowance(client.Allowance{PerKey: 1}))
		setOutage(limiter, unavailable)
		read := client.CheckRequest{Key: "k", Cost: client.Cost(0), Meters: client.Meter("tokens", 0), Explain: true}
		other := read
		other.Key = "organization"
		for range 5 {
			_, err := c.Check(t.Context(), read)
			if _, allErr := c.CheckAll(t.Context(), read, other); err != nil || allErr != nil {
				t.Fatal(err, allErr)
			}
		}
		read.Explain = false // now it guards a request
		for i := range 3 {
			if d, _ := c.Check(t.Context(), read); d.Allowed != (i < 2) {
				t.Errorf("check %d: %+v", i, d)
			}
		}
	})
}
