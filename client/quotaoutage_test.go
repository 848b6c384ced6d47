package client_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// afterDenial has a client that fails open get denial for req. It then begins an outage, and calls f
// two seconds later with a function that makes a check.
func afterDenial(t *testing.T, req client.CheckRequest, denial func() *sluicev1.Decision, f func(check func(client.CheckRequest) client.Decision)) {
	t.Helper()
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision { return denial() }
		c := newClient(t, limiter, failOpen)
		check := func(req client.CheckRequest) client.Decision {
			d, err := c.Check(t.Context(), req)
			if err != nil {
				t.Error(err)
			}
			return d
		}
		check(req)
		setOutage(limiter, unavailable)
		pass(2 * time.Second)
		f(check)
		setOutage(limiter, nil)
	})
}

func forTokens(n uint32) client.CheckRequest { return client.CheckRequest{Key: "k", Meters: tokens(n)} }

// monthOfTokens returns the denial by an organization's month of 1,000 tokens, which ends in ten
// days. The meter also has a window of a minute, in which nothing is left.
func monthOfTokens(used, reserved uint32) *sluicev1.Decision {
	end := time.Now().AddDate(0, 0, 10)
	d := deniedUntil(end)
	d.Remaining, d.DeniedBy = 10, "tokens"
	d.Subject, d.DeniedCalendar = sluicev1.Subject_SUBJECT_ORGANIZATION, sluicev1.Calendar_CALENDAR_MONTH
	d.Meters = map[string]*sluicev1.MeterState{"tokens": {
		Limit: 600, Reason: d.GetReason(), RetryAfterMs: d.RetryAfterMs, ResetUnix: end.Unix(), CalendarReset: true, Reserved: reserved,
		Windows: []*sluicev1.WindowState{
			{Limit: 600, PerMs: 60_000, Used: 600, RetryAfterMs: new(uint32(1000))},
			{Limit: 1000, Used: used, Remaining: 1000 - min(used, 1000), RetryAfterMs: d.RetryAfterMs, Calendar: d.GetDeniedCalendar(), EndsUnix: end.Unix()},
		},
	}}
	return d
}

func TestAnOutageDeniesAllThatExceedsAQuota(t *testing.T) {
	for name, tt := range map[string]struct {
		used, reserved uint32
		passes         map[uint32]bool
	}{
		"nothing left":                   {1000, 0, map[uint32]bool{0: false, 1: false, 500: false}},
		"a little left":                  {900, 0, map[uint32]bool{1: true, 100: true, 101: false}},
		"reservations may come back":     {1000, 300, map[uint32]bool{1: true, 500: true}},
		"used up without those reserved": {1300, 300, map[uint32]bool{1: false, 500: false}},
	} {
		t.Run(name, func(t *testing.T) {
			denial := func() *sluicev1.Decision { return monthOfTokens(tt.used, tt.reserved) }
			afterDenial(t, forTokens(500), denial, func(check func(client.CheckRequest) client.Decision) {
				for n, want := range tt.passes {
					d := check(forTokens(n))
					if d.Allowed != want || !want && (d.Subject != client.OrganizationSubject || d.DeniedCalendar != client.CalendarMonth) {
						t.Errorf("%d tokens: %+v", n, d)
					}
				}
			})
		})
	}
}

func TestAnOutageDeniesCheaperRequestsOfAUsedUpMonth(t *testing.T) {
	denial := func() *sluicev1.Decision {
		d := deniedUntil(time.Now().AddDate(0, 0, 10))
		d.Remaining, d.DeniedCalendar = 2, sluicev1.Calendar_CALENDAR_MONTH
		return d
	}
	costing := func(n uint32) client.CheckRequest { return client.CheckRequest{Key: "k", Cost: &n} }
	afterDenial(t, costing(9), denial, func(check func(client.CheckRequest) client.Decision) {
		if fits, more := check(costing(2)), check(costing(3)); !fits.Allowed || more.Allowed || more.DeniedCalendar != client.CalendarMonth {
			t.Errorf("what is left: %+v\none more: %+v", fits, more)
		}
	})
}

func TestAnOutageUsesTheFullWaitOfAProvisionalDenial(t *testing.T) {
	provisional := func() *sluicev1.Decision {
		return &sluicev1.Decision{
			Limit: 10, Reason: sluicev1.Reason_REASON_RATE_LIMITED, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
			RetryAfterMs: new(uint32(250)), FullRetryAfterMs: new(uint32(60_000)), Subject: sluicev1.Subject_SUBJECT_KEY,
		}
	}
	byMeter := func() *sluicev1.Decision {
		d := provisional()
		d.Remaining, d.DeniedBy = 10, "tokens"
		d.Meters = map[string]*sluicev1.MeterState{"tokens": {Limit: 100, Reason: d.GetReason(), RetryAfterMs: d.RetryAfterMs, FullRetryAfterMs: d.FullRetryAfterMs}}
		return d
	}
	for req, denial := range map[client.CheckRequest]func() *sluicev1.Decision{{Key: "k"}: provisional, forTokens(1): byMeter} {
		afterDenial(t, req, denial, func(check func(client.CheckRequest) client.Decision) {
			d := check(req)
			if d.Allowed || d.RetryAfter <= 57*time.Second || d.FullRetryAfter != 0 || d.Subject != client.KeySubject {
				t.Errorf("%+v: %+v", req, d)
			}
		})
	}
}
