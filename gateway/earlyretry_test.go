package gateway_test

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// Two requests fill a limit, and a third is denied a second later.
func TestRetryAfterIsShortOnlyIfEstimatesAreInTheWay(t *testing.T) {
	const (
		quarter = "windows: [{limit: 2, per: 15m}]"
		monthly = "windows: [{limit: 2, per: calendar_month}]"
		exports = "windows: [{limit: 9}], meters: {exports: [{limit: 2, per: 15m}]}"
		short   = 0
	)
	for name, test := range map[string]struct {
		tier, first, third string
		ended              bool  // the first two requests
		want               int64 // Retry-After
	}{
		"cost_header":                {tier: quarter, first: "/login", want: short},
		"cost_header and run":        {tier: quarter, first: "/report", want: short},
		"a monthly quota":            {tier: monthly, first: "/login", want: short},
		"a plain route":              {tier: monthly, first: "/login", third: "/plain", want: short},
		"an AI route":                {tier: monthly, first: "/login", third: chatPath, want: short},
		"an AI route without tokens": {tier: monthly, first: "/login", third: "/v1/models", want: short},
		"settled costs":              {tier: quarter, first: "/login", ended: true, want: 899},
		"runs with a fixed cost":     {tier: quarter, first: "/run", third: "/login", want: 899},
		"runs with fixed meters":     {tier: exports, first: "/export", want: 899},
		"a reported meter":           {tier: exports, first: "/pages", want: short},
		"the cost next to it":        {tier: quarter, first: "/pages", want: 899},
		"a fixed meter next to it":   {tier: exports, first: "/tokens", want: 899},
		"the cost of AI requests":    {tier: "windows: [{limit: 4, per: 15m}]", first: chatPath, third: "/plain", want: 899},
		"another limit that is full": {tier: "windows: [{limit: 2, per: 1h}], meters: {exports: [{limit: 2, per: 15m}]}", first: "/both", want: 899},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := newEarlyRetryRig(t, test.tier, test.ended)
			send := func(path string) result {
				return r.request(t, "POST", path, unlisted, strings.NewReader(`{"model": "m", "max_tokens": 5}`))
			}
			var requests sync.WaitGroup
			defer requests.Wait()
			for range 2 {
				requests.Go(func() { send(test.first) })
			}
			time.Sleep(time.Second)
			for range 2 { // the second denial may be cached
				wantRetryAfter(t, send(cmp.Or(test.third, test.first)), test.want)
			}
		})
	}
}

// wantRetryAfter checks that res is a 429 with this wait. 0 stands for the short wait for reservations.
func wantRetryAfter(t *testing.T, res result, want int64) {
	t.Helper()
	wait, noRetry := res.number(t, contract.HeaderRetryAfter), res.header.Get(contract.HeaderShouldRetry) == "false"
	ok := wait == want && noRetry
	if want == 0 {
		ok = 10 <= wait && wait <= 20 && !noRetry && !strings.Contains(string(res.body), "renews")
	}
	if res.status != http.StatusTooManyRequests || !ok {
		t.Errorf("status %d, headers %v, body %s", res.status, res.header, res.body)
	}
}

// newEarlyRetryRig returns a rig with one tier. Unless it is fast, the upstream takes 5 s to respond.
func newEarlyRetryRig(t *testing.T, tier string, fast bool) *rig {
	p, err := policy.Parse([]byte("tiers: {only: {" + wholePlan("concurrent: 9, "+tier, "tokens", "exports") + "}}"))
	if err != nil {
		t.Fatal(err)
	}
	export := map[string]uint32{"exports": 1}
	routes := []route.Rule{
		{Pattern: "POST /plain"},
		{Pattern: "POST /login", Cost: 1, CostFrom: reportedIn(costHeader)},
		{Pattern: "POST /report", Cost: 1, CostFrom: reportedIn(costHeader), Run: true},
		{Pattern: "POST /run", Run: true},
		{Pattern: "POST /export", Run: true, Meters: export},
		{Pattern: "POST /both", Cost: 1, CostFrom: reportedIn(costHeader), Meters: export},
		{Pattern: "POST /pages", Meters: export, MetersFrom: map[string]route.Measure{"exports": reportedIn(costHeader)}},
		{Pattern: "POST /tokens", Meters: map[string]uint32{"exports": 1, "tokens": 1}, MetersFrom: map[string]route.Measure{"tokens": reportedIn(costHeader)}},
		{Pattern: "POST " + chatPath, Cost: 2, API: modelapi.OpenAI, Usage: "tokens"},
		{Pattern: "POST /v1/models", API: modelapi.OpenAI},
	}
	return newRig(t, setup{
		config: func(c *config.Config) { c.Policy, c.Anonymous.Tier, c.Routes = p, "only", routes },
		upstream: func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if !fast {
				time.Sleep(5 * time.Second)
			}
			w.Header().Set(costHeader, "1")
		},
	})
}
