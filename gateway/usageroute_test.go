package gateway_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

const usagePath = "/v1/usage"

func addUsageRoute(c *config.Config) {
	c.Routes = append(c.Routes, route.Rule{Pattern: "GET " + usagePath, Respond: template.UsageDocument})
}

type shownUsage struct {
	Windows      []shownWindow
	Meters       map[string][]shownWindow
	Organization *shownUsage
	Exact        bool
}

type shownWindow struct{ Limit, Used, Remaining uint32 }

func (r *rig) usage(t *testing.T, key string) (u shownUsage) {
	t.Helper()
	res := r.request(t, "GET", usagePath, key, nil)
	if err := json.Unmarshal(res.body, &u); err != nil || res.status != 200 {
		t.Fatalf("status %d, body %s", res.status, res.body)
	}
	return u
}

func TestUsageRouteShowsKeyAndOrganization(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: replying(200, cachedUsage)})
		r.post(t, chatPath, member, chatWith("large"))
		r.post(t, chatPath, pro, chatWith("small-x")) // somebody else
		time.Sleep(10*time.Minute + time.Second/2)
		window := func(limit, used int) string {
			reset := `3000,"reset_at":"2000-01-01T01:00:00Z"`
			if used == 0 {
				reset = `0,"reset_at":"2000-01-01T00:10:01Z"`
			}
			return fmt.Sprintf(`[{"limit":%d,"period":"1h","used":%d,"remaining":%d,"reset_seconds":%s}]`, limit, used, limit-used, reset)
		}
		want := `{"windows":` + window(100, 1) + `,"meters":{"credits":` + window(10000, 320) + `,"tokens":` + window(1000, 35) + `},` +
			`"organization":{"windows":` + window(200, 1) + `,"meters":{"credits":` + window(6000, 320) + `,"search":` + window(2, 0) + `}},"exact":true}` + "\n"
		for range 2 { // the first takes nothing
			res := r.request(t, "GET", usagePath+"?key="+pro, member, nil)
			if string(res.body) != want || res.header.Get("Cache-Control") != "no-store" || res.header.Get("Content-Type") != "application/json" {
				t.Errorf("got %v\n%swant\n%s", res.header, res.body, want)
			}
			res.wantPassed(t, 100, 99)
		}
	})
}

func TestUsageRouteWorksWhenNothingIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{config: addUsageRoute, upstream: replying(200, `{"usage":{"total_tokens":1500}}`)})
		r.post(t, chatPath, free, chat)
		for _, key := range []string{free, pro} {
			for range 12 { // so that the client remembers the denial
				r.request(t, "GET", "/other", key, nil)
			}
		}
		if u := r.usage(t, free); u.Windows[0] != (shownWindow{10, 10, 0}) || u.Meters["tokens"][0] != (shownWindow{1000, 1500, 0}) || u.Organization != nil {
			t.Errorf("%+v", u)
		}
		if u := r.usage(t, pro); u.Windows[0] != (shownWindow{1, 1, 0}) || u.Meters == nil {
			t.Errorf("without meters: %+v", u)
		}
	})
}

func TestUsageRouteShowsMoreMetersThanACallCanName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 2*contract.MaxMeters + 1
		var meters []string
		for i := range n {
			meters = append(meters, fmt.Sprintf("m%d: [{limit: %d}, {limit: 99, per: 1d}]", i, i+1))
		}
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Policy = mustParse(t, "tiers: {anonymous: {windows: [{limit: 5}], meters: {"+strings.Join(meters, ", ")+"}}}")
			c.Routes = nil
			addUsageRoute(c)
		}})
		u := r.usage(t, unlisted)
		for i := range uint32(n) {
			if m := u.Meters[fmt.Sprint("m", i)]; len(m) != 2 || m[0].Limit != i+1 {
				t.Errorf("meter %d is %+v", i, m)
			}
		}
	})
}

func TestUsageRouteForLookedUpKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{config: addUsageRoute}, "ttl: 30s", "")
		r.app.Set(customer, `{"tier": "pro", "organization": {"id": "org_17", "tier": "team"}}`)
		r.app.Set(colleague, `{"limits": "=7/1m", "organization": {"id": "org_17", "tier": "team"}}`)
		r.request(t, "GET", "/", customer, nil)
		u := r.usage(t, colleague)
		if u.Windows[0] != (shownWindow{7, 0, 7}) || u.Organization.Windows[0] != (shownWindow{3, 1, 2}) || u.Organization.Meters["tokens"][0].Limit != 200 {
			t.Errorf("%+v, organization %+v", u, u.Organization)
		}
		for range 4 {
			r.request(t, "GET", "/", customer, nil)
		}
		if u := r.usage(t, customer); u.Windows[0].Used != 3 || u.Organization.Windows[0] != (shownWindow{3, 3, 0}) {
			t.Errorf("with nothing left: %+v, organization %+v", u, u.Organization)
		}
		r.request(t, "GET", usagePath, unlisted, nil).wantError(t, contract.InvalidAPIKey)
	})
}

func TestUsageRouteRejectsKeysAsOtherRoutesDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: addUsageRoute, node: mustParse(t, "require_known_keys: true\ntiers: {free: {windows: [{limit: 10}]}}")})
		for _, key := range []string{"", revoked, unlisted} { // only the node rejects the last
			r.request(t, "GET", usagePath, key, nil).wantError(t, contract.InvalidAPIKey)
		}
	})
}

func TestUsageRouteCannotFloodTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{config: addUsageRoute}, "ttl: 30s", "")
		for range 10 {
			r.usage(t, free)
		}
		res := r.request(t, "GET", usagePath, free, nil)
		if res.wantUncounted(t); res.status != 429 || res.number(t, "Retry-After") != 1 || r.calls.Load() != 10 {
			t.Errorf("%d calls, header %v", r.calls.Load(), res.header)
		}
		r.request(t, "GET", "/", free, nil).wantPassed(t, 10, 9)
		time.Sleep(time.Second + time.Millisecond)
		r.usage(t, free)
	})
}

func TestUsageRouteInventsNoNumbers(t *testing.T) {
	runInBubble(t, "outage", func(t *testing.T) {
		r, cut := outageRig(t, nil, addUsageRoute)
		for range 3 {
			r.request(t, "GET", "/other", pro, nil) // a denial lasts through the outage
		}
		cut()
		for _, key := range []string{free, pro, member} {
			r.request(t, "GET", usagePath, key, nil).wantError(t, contract.ServiceUnavailable)
		}
	})
	runInBubble(t, "limiting off", func(t *testing.T) {
		r := pricedRig(t, setup{config: func(c *config.Config) { c.LimitingOff = true }})
		r.request(t, "GET", usagePath, pro, nil).wantError(t, contract.ServiceUnavailable)
	})
	runInBubble(t, "lost counts", func(t *testing.T) {
		r := pricedRig(t, setup{limiter: func(c *client.Client) gateway.Limiter { return halvingLimiter{c} }})
		if r.usage(t, pro).Exact {
			t.Error("degraded numbers are called exact")
		}
	})
}

func TestPagesMayReadTheUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: http.NotFound})
		origin := header{"Origin", "https://app.example"}
		preflight := r.request(t, "OPTIONS", usagePath, "", nil, origin,
			header{"Access-Control-Request-Method", "GET"}, header{"Access-Control-Request-Headers", "authorization"})
		if preflight.status != 204 || preflight.header.Get("Access-Control-Allow-Headers") != "authorization" {
			t.Errorf("status %d, header %v", preflight.status, preflight.header)
		}
		for _, res := range []result{preflight, r.request(t, "GET", usagePath, pro, nil, origin)} {
			if res.header.Get("Access-Control-Allow-Origin") != origin.value {
				t.Errorf("status %d, header %v", res.status, res.header)
			}
		}
	})
}
