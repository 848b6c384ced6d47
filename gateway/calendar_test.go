package gateway_test

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// longTier has the longest name that a tier can have.
var longTier = strings.Repeat("t", 64)

// calendarRig returns a rig whose keys are looked up. A bubble begins on 1 January 2000, and each
// decision takes 1.5 s to reach the gateway, so the present time plus its Reset is never midnight.
func calendarRig(t *testing.T, upstream http.HandlerFunc, change func(*config.Config)) (*rig, *lookuptest.App) {
	t.Helper()
	app, network := new(lookuptest.App), newMemoryNetwork(t)
	p := mustParse(t, `
tiers:
  `+longTier+`: {windows: [{limit: 2, per: 1s}, {limit: 2, per: calendar_month}], concurrent: none, meters: {tokens: unlimited}}
  pro: {windows: [{limit: 100, per: calendar_day}], concurrent: 9, meters: {tokens: [{limit: 1000, per: calendar_month}]}}
  team: {windows: [{limit: 3, per: calendar_month}], concurrent: none, meters: {tokens: unlimited}}
  sliding: {windows: [{limit: 1, per: 30d}], concurrent: none, meters: {tokens: unlimited}}
  anonymous: {windows: [{limit: 1, per: calendar_day}], concurrent: none, meters: {tokens: unlimited}}
key_lookup: {url: "`+app.Serve(t, listen(t, network))+`", ttl: 1s}
`)
	return newRig(t, setup{
		network: network, upstream: upstream,
		limiter: func(c *client.Client) gateway.Limiter { return lateLimiter{c} },
		config: func(c *config.Config) {
			c.Policy = p
			c.Routes = []route.Rule{
				{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens", Run: true},
				{Pattern: "/v1/messages", API: modelapi.Anthropic, Usage: "tokens"},
				{Pattern: "/v1/models", API: modelapi.OpenAI},
				{Pattern: "/tokens", Meters: map[string]uint32{"tokens": 100}},
				{Pattern: "/own", Tiers: []string{longTier}},
				{Pattern: "/public", Public: true},
			}
			addUsageRoute(c)
			if change != nil {
				change(c)
			}
		},
	}), app
}

const lateBy = 1500 * time.Millisecond

type lateLimiter struct{ gateway.Limiter }

func (l lateLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	defer time.Sleep(lateBy)
	return l.Limiter.Check(ctx, req)
}

func (l lateLimiter) CheckAll(ctx context.Context, reqs ...client.CheckRequest) (client.AllDecision, error) {
	defer time.Sleep(lateBy)
	return l.Limiter.CheckAll(ctx, reqs...)
}

func (l lateLimiter) Acquire(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
	defer time.Sleep(lateBy)
	return l.Limiter.Acquire(ctx, req)
}

func midnight(month time.Month, day int) time.Time {
	return time.Date(2000, month, day, 0, 0, 0, 0, time.UTC)
}

func (r result) wantReset(t *testing.T, header string, at time.Time) {
	t.Helper()
	if got := r.header.Get(header); got != strconv.FormatInt(at.Unix(), 10) {
		t.Errorf("%s is %q, want %d (%v); status %d, body %s", header, got, at.Unix(), at, r.status, r.body)
	}
}

// wantRenewal requires a 429 that lasts until at, and says so after the sentence cause.
func (r result) wantRenewal(t *testing.T, cause string, at time.Time) {
	t.Helper()
	text := cause + " It renews on " + at.Format(time.DateOnly) + " at 00:00 UTC."
	if r.status != 429 || !strings.Contains(string(r.body), text) {
		t.Fatalf("status %d, body %s; want 429 with %q", r.status, r.body, text)
	}
	retry := time.Now().Add(time.Duration(r.number(t, "Retry-After")) * time.Second)
	if retry.Before(at) || retry.After(at.Add(lateBy+time.Second)) {
		t.Errorf("Retry-After ends at %v, want %v", retry, at)
	}
}

func TestKeyAndOrganizationRenewOnTheirOwnDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := calendarRig(t, nil, nil)
		entry := `{"tier": "` + longTier + `", "renews_on": 17, "organization": {"id": "org_1", "tier": "team", "renews_on": 20}}`
		app.Set(customer, entry)
		app.Set(colleague, entry)
		for range 2 {
			res := r.request(t, "GET", "/own", customer, nil)
			res.wantReset(t, "X-RateLimit-Reset", midnight(time.January, 17))
		}
		res := r.request(t, "GET", "/own", customer, nil)
		res.wantRenewal(t, "This API key has used up its monthly quota of requests.", midnight(time.January, 17))
		res.wantReset(t, "X-RateLimit-Reset", midnight(time.January, 17))
		if got := r.request(t, "GET", "/v1/models", customer, nil).wantAPIError(t, 429, "requests"); !strings.HasSuffix(got, "UTC. Limit of 2 requests a month: 2 used, 1 requested.") {
			t.Error(got)
		}

		r.request(t, "GET", "/own", colleague, nil).wantPassed(t, 3, 0)
		for _, key := range []string{customer, colleague} {
			res := r.request(t, "GET", "/own", key, nil)
			res.wantRenewal(t, "The organization of this API key has used up its monthly quota of requests.", midnight(time.January, 20))
			res.wantReset(t, "X-RateLimit-Reset", midnight(time.January, 20))
		}
		usage := string(r.request(t, "GET", usagePath, customer, nil).body)
		own, shared, _ := strings.Cut(usage, "organization")
		if !strings.Contains(own, `"2000-01-17T00:00:00Z"`) || !strings.Contains(shared, `"2000-01-20T00:00:00Z"`) {
			t.Error(usage)
		}
	})
}

const tooFewTokens = "This API key has too little left of its monthly quota of tokens for this request."

func TestAMonthOfTokensIsUsedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := calendarRig(t, replying(200, `{"usage":{"total_tokens":995}}`), func(c *config.Config) {
			c.Models = []config.Model{{Name: "m", Price: modelapi.PlainPrice(), Tiers: []string{"pro"}}}
		})
		app.Set(customer, `{"tier": "pro", "renews_on": 31}`)
		end := midnight(time.January, 31)

		want := `{"windows":[{"limit":100,"period":"calendar_day","used":0,"remaining":100,"reset_seconds":86399,"reset_at":"2000-01-02T00:00:00Z"}],` +
			`"meters":{"tokens":[{"limit":1000,"period":"calendar_month","used":0,"remaining":1000,"reset_seconds":2591999,"reset_at":"2000-01-31T00:00:00Z"}]},"exact":true}` + "\n"
		if got := string(r.request(t, "GET", usagePath, customer, nil).body); got != want {
			t.Errorf("got  %swant %s", got, want)
		}

		r.post(t, chatPath, customer, chat).wantReset(t, "X-RateLimit-Reset", midnight(time.January, 2))
		res := r.request(t, "GET", "/tokens", customer, nil)
		res.wantRenewal(t, tooFewTokens, end)
		res.wantReset(t, "X-RateLimit-Reset-Tokens", end)
		for _, path := range []string{chatPath, "/v1/messages"} {
			res = r.post(t, path, customer, chat)
			res.wantRenewal(t, tooFewTokens, end)
			// The denial is about the smallest reservation, which is the prompt's 10 tokens.
			if !strings.Contains(string(res.body), "Limit of 1000 tokens a month: 995 used, 10 requested.") || res.header.Get("X-Should-Retry") != "false" {
				t.Errorf("%s, %v", res.body, res.header)
			}
		}
		if res.header.Get("Anthropic-Ratelimit-Tokens-Reset") != "2000-01-31T00:00:00Z" || res.header.Get("Anthropic-Ratelimit-Requests-Reset") != "2000-01-02T00:00:00Z" {
			t.Error(res.header)
		}
	})
}

// The month ends on 31 January, so the first 29th that follows is 59 days away.
func TestAWaitOfMoreThan49Days(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := calendarRig(t, replying(200, `{"usage":{"total_tokens":995}}`), nil)
		app.Set(customer, `{"tier": "pro", "renews_on": 31}`)
		r.post(t, chatPath, customer, chat)
		app.Set(customer, `{"tier": "pro", "renews_on": 29, "organization": {"id": "org_1", "tier": "team"}}`)
		r.request(t, "GET", usagePath, customer, nil) // refreshes the lookup
		r.request(t, "GET", "/tokens", customer, nil).wantRenewal(t, tooFewTokens, midnight(time.February, 29))
		r.post(t, "/v1/messages", customer, chat).wantRenewal(t, tooFewTokens, midnight(time.February, 29))
	})
}

func TestReservationsDoNotUseUpAMonth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := calendarRig(t, stalling(textEvent), nil)
		app.Set(customer, `{"tier": "pro"}`)
		r.open(t, customer, `{"max_tokens":500}`)
		r.open(t, customer, `{"max_tokens":500}`)
		res := r.post(t, chatPath, customer, chat)
		if got := res.wantAPIError(t, 429, "tokens"); !strings.HasPrefix(got, "Limit of 1000 tokens a month: 0 used, 1000 reserved") || strings.Contains(got, "renews") {
			t.Error(got)
		}
		if wait := res.number(t, "Retry-After"); wait > 20 || res.header.Get("X-Should-Retry") != "" {
			t.Error(res.header)
		}
	})
}

func TestALongWaitIsWrittenInDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, app := calendarRig(t, nil, nil)
		app.Set(customer, `{"tier": "sliding"}`)
		r.request(t, "GET", "/v1/models", customer, nil)
		if got := r.request(t, "GET", "/v1/models", customer, nil).wantAPIError(t, 429, "requests"); !strings.Contains(got, "Please try again in 30d") {
			t.Error(got)
		}
	})
}

func TestTheGatewayCountsAddressesByCalendarDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(5 * time.Hour)
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Policy = mustParse(t, "{tiers: {anonymous: {windows: [{limit: 1, per: calendar_day}]}}, require_known_keys: true}")
			c.Routes = []route.Rule{{Pattern: "/public", Public: true}}
		}})
		r.request(t, "GET", "/public", "", nil).wantReset(t, "X-RateLimit-Reset", midnight(time.January, 2))
		r.request(t, "GET", "/public", "", nil).wantRenewal(t, "Not enough of the requests allowance is left.", midnight(time.January, 2))
	})
}

func TestTheQuotaOfAnAddressIsNotCalledThatOfAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Policy = mustParse(t, "{tiers: {anonymous: {windows: [{limit: 1, per: calendar_day}], meters: {search: [{limit: 9}]}}}, default_tier: anonymous}")
			c.Routes = []route.Rule{{Pattern: "/", Public: true}, {Pattern: "/meter", Public: true, API: modelapi.OpenAI, CostFrom: reportedIn("X-Cost"), Meters: map[string]uint32{"search": 1}}}
		}})
		r.request(t, "GET", "/", "", nil)
		for _, path := range []string{"/", "/meter"} {
			r.request(t, "GET", path, "", nil).wantRenewal(t, "Not enough of the requests allowance is left.", midnight(time.January, 2))
		}
	})
}
