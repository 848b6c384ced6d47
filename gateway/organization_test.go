package gateway_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// The keys of organizationPolicy. Only member has limits of its own.
const (
	anna, ben   = "sk_live_test_anna", "sk_live_test_ben"
	ofSuspended = "sk_live_test_of_suspended"
)

// organizationPolicy returns a policy that lists the keys, or else has app know them.
func organizationPolicy(t *testing.T, n network, listed bool) *policy.Policy {
	t.Helper()
	app := new(lookuptest.App)
	text := `
tiers:
  own: {windows: [{limit: 2}], concurrent: 9, meters: {tokens: unlimited}}
  team: {windows: [{limit: 4}], concurrent: 1, max_body: 1KiB, meters: {tokens: [{limit: 200, per: calendar_month}]}}
  anonymous: {windows: [{limit: 5}], concurrent: none, meters: {tokens: unlimited}}
key_lookup: {url: "` + app.Serve(t, listen(t, n)) + `"}
`
	if listed {
		text += "organizations: {acme: {tier: team}, gone: {tier: team, status: suspended}}\nkeys:\n"
	}
	for _, k := range []struct{ key, tier, status, organization, organizationStatus string }{
		{anna, policy.OrganizationTier, "active", "acme", "active"},
		{ben, policy.OrganizationTier, "active", "acme", "active"},
		{member, "own", "active", "acme", "active"},
		{suspended, policy.OrganizationTier, "suspended", "acme", "active"},
		{revoked, policy.OrganizationTier, "revoked", "acme", "active"},
		{ofSuspended, policy.OrganizationTier, "active", "gone", "suspended"},
	} {
		fields := `"name": "` + k.key[len("sk_live_test_"):] + `", "tier": "` + k.tier + `", "status": "` + k.status + `", "organization": `
		if listed {
			text += `  - {"sha256": "` + policy.HashKey(k.key) + `", ` + fields + k.organization + "}\n"
		} else {
			app.Set(k.key, `{`+fields+`{"id": "`+k.organization+`", "tier": "team", "status": "`+k.organizationStatus+`"}}`)
		}
	}
	return mustParse(t, text)
}

// forListedAndLookedUp runs test in two bubbles, with a rig for organizationPolicy.
func forListedAndLookedUp(t *testing.T, s setup, test func(*testing.T, *rig)) {
	t.Helper()
	for name, listed := range map[string]bool{"listed": true, "looked up": false} {
		runInBubble(t, name, func(t *testing.T) {
			s.network = newMemoryNetwork(t)
			s.config = func(c *config.Config) {
				c.Policy = organizationPolicy(t, s.network, listed)
				c.Routes = []route.Rule{
					{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens"},
					{Pattern: "/v1/models", API: modelapi.OpenAI},
					{Pattern: "/run", Run: true, Cost: 2, Meters: map[string]uint32{"tokens": 50}},
					{Pattern: "/team", Tiers: []string{"team"}},
					{Pattern: "/own", Tiers: []string{"own"}},
					{Pattern: "/unlimited", Unlimited: true},
				}
				addUsageRoute(c)
			}
			test(t, newRig(t, s))
		})
	}
}

func (r result) wantMessage(t *testing.T, status int, message string) {
	t.Helper()
	if r.status != status || !strings.Contains(string(r.body), `"`+message) {
		t.Errorf("status %d, body %s; want %d with %q", r.status, r.body, status, message)
	}
}

// A singleLimiter panics if it is asked about several keys together.
type singleLimiter struct {
	gateway.Limiter
	client *client.Client
}

func (s singleLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	return s.client.Check(ctx, req)
}

func (s singleLimiter) Acquire(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
	return s.client.Acquire(ctx, req)
}

func TestAKeyWithOnlyItsOrganizationsLimits(t *testing.T) {
	s := setup{
		limiter:  func(c *client.Client) gateway.Limiter { return singleLimiter{client: c} },
		upstream: replying(200, `{"usage":{"total_tokens":42}}`),
	}
	forListedAndLookedUp(t, s, func(t *testing.T, r *rig) {
		lines := r.logAccess(t)
		r.post(t, chatPath, anna, chat).wantPassed(t, 4, 3)
		r.wantStatus(t, 200, "/unlimited", ben).wantUncounted(t)
		r.request(t, "GET", "/team", ben, nil).wantPassed(t, 4, 2)
		r.request(t, "GET", "/own", ben, nil).wantMessage(t, 403, "The tier of this API key's organization may not use this endpoint.")
		r.post(t, "/", ben, strings.Repeat("x", 2000)).wantError(t, contract.PayloadTooLarge)
		r.request(t, "GET", "/", anna, nil).wantMessage(t, 429, "The organization of this API key has reached its rate limit.")
		r.request(t, "GET", "/v1/models", ben, nil).wantMessage(t, 429, "The organization of this API key has reached its limit of 4 requests a minute: 4 used")
		r.request(t, "GET", "/", revoked, nil).wantError(t, contract.InvalidAPIKey)

		u := r.usage(t, ben)
		for _, shown := range []*shownUsage{&u, u.Organization} {
			if shown == nil || shown.Windows[0].Used != 4 || shown.Meters["tokens"][0].Used != 42 {
				t.Errorf("usage: %+v", shown)
			}
		}
		line, want := lines()[0], map[string]uint32{"requests": 1, "tokens": 42}
		if line.Customer != "anna" || line.Organization != "acme" || !maps.Equal(line.Units, want) || !maps.Equal(line.OrganizationUnits, want) {
			t.Errorf("logged %s", line.text)
		}
	})
}

func TestRejectedKeysAreLoggedWithTheirOrganization(t *testing.T) {
	forListedAndLookedUp(t, setup{}, func(t *testing.T, r *rig) {
		lines := r.logAccess(t)
		for _, path := range []string{"/", chatPath, usagePath, "/unlimited"} {
			r.request(t, "GET", path, suspended, nil).wantMessage(t, 403, "This API key is suspended.")
			r.request(t, "GET", path, ofSuspended, nil).wantMessage(t, 403, "The organization of this API key is suspended.")
			r.request(t, "GET", path, revoked, nil).wantMessage(t, 401, "")
		}
		for _, line := range lines() {
			if want := map[string]string{"suspended": "acme", "revoked": "acme", "of_suspended": "gone"}[line.Customer]; want == "" || line.Organization != want {
				t.Errorf("logged %s", line.text)
			}
		}
	})
}

func TestAModelRouteSaysWhoseLimitIsReached(t *testing.T) {
	forListedAndLookedUp(t, setup{upstream: replying(200, `{"usage":{"total_tokens":200}}`)}, func(t *testing.T, r *rig) {
		r.post(t, chatPath, member, chat).wantPassed(t, 2, 1)
		for _, key := range []string{member, anna} {
			r.post(t, chatPath, key, chat).wantMessage(t, 429,
				"The organization of this API key has used up its monthly quota of tokens. It renews on 2000-02-01 at 00:00 UTC. Limit of 200 tokens a month")
		}
		r.request(t, "GET", "/v1/models", member, nil).wantPassed(t, 2, 0)
		r.request(t, "GET", "/v1/models", member, nil).wantMessage(t, 429, "This API key has reached its limit of 2 requests a minute")
	})
}

func TestTheUpstreamsLeaseStandsForTheOrganization(t *testing.T) {
	var lease atomic.Value
	accept := func(w http.ResponseWriter, r *http.Request) {
		lease.Store(r.Header.Get(gateway.LeaseHeader))
		w.WriteHeader(http.StatusAccepted)
	}
	forListedAndLookedUp(t, setup{upstream: accept}, func(t *testing.T, r *rig) {
		r.request(t, "GET", "/run", member, nil)
		r.request(t, "GET", "/run", anna, nil).wantMessage(t, 429, "The organization of this API key has as many concurrent runs")
		if err := r.client.Attach(lease.Load().(string), 0).SettleMeters(t.Context(), client.Cost(1), client.Meter("tokens", 7)); err != nil {
			t.Fatal(err)
		}
		if u := r.usage(t, member); u.Windows[0].Used != 1 || u.Organization.Windows[0].Used != 1 || u.Organization.Meters["tokens"][0].Used != 7 {
			t.Errorf("the key has used %+v, and the organization %+v", u.Windows, u.Organization)
		}
		if got := r.request(t, "GET", "/run", anna, nil); got.status != http.StatusAccepted {
			t.Errorf("the next run gets %d", got.status)
		}
	})
}

// A leavingLimiter has the client of the API leave just after its request was admitted.
type leavingLimiter struct {
	gateway.Limiter
	leave func()
}

func (l leavingLimiter) AcquireAll(ctx context.Context, reqs ...client.AcquireRequest) (client.AllGrant, error) {
	defer l.leave()
	return l.Limiter.AcquireAll(ctx, reqs...)
}

func TestARequestThatNeverReachesTheUpstreamCostsNothing(t *testing.T) {
	for _, path := range []string{"/job", chatPath} {
		for _, when := range []string{"after its admission", "while the gateway connects"} {
			runInBubble(t, path+" "+when, func(t *testing.T) {
				ctx, leave := context.WithCancel(t.Context())
				s := setup{config: func(c *config.Config) {
					c.Routes = append(c.Routes, route.Rule{Pattern: "/job", Cost: 5, CostFrom: reportedIn("X-Cost"), Meters: map[string]uint32{"tokens": 50}})
					addUsageRoute(c)
				}}
				if when == "after its admission" {
					s.limiter = func(c *client.Client) gateway.Limiter { return leavingLimiter{c, leave} }
				}
				r := modelRig(t, s)
				r.gateway.DialUpstreamWith(func(context.Context, string, string) (net.Conn, error) {
					leave()
					synctest.Wait() // until the gateway has noticed
					return nil, net.ErrClosed
				})
				req := httptest.NewRequestWithContext(ctx, "POST", path, strings.NewReader(chat))
				req.Header.Set("X-Api-Key", member)
				r.wantNothingCounted(t, req)
			})
		}
	}
}

// wantNothingCounted requires that req, a request of member, is aborted and takes nothing.
func (r *rig) wantNothingCounted(t *testing.T, req *http.Request) {
	t.Helper()
	lines := r.logAccess(t)
	func() {
		defer func() { _ = recover() }() // http.ErrAbortHandler
		r.gateway.ServeHTTP(httptest.NewRecorder(), req)
	}()
	time.Sleep(time.Second)
	u := r.usage(t, member)
	for _, shown := range []*shownUsage{&u, u.Organization} {
		if shown.Windows[0].Used > 0 || shown.Meters["tokens"][0].Used > 0 {
			t.Errorf("usage: %+v", shown)
		}
	}
	if line := lines()[0]; !line.Aborted || !maps.Equal(line.OrganizationUnits, map[string]uint32{"requests": 0, "tokens": 0}) {
		t.Errorf("logged %s", line.text)
	}
}

func TestMistakesConcernTheTierOfAKeysOrganization(t *testing.T) {
	c := config.Default()
	c.Anonymous.Tier, c.Routes = "team", []route.Rule{{Pattern: "/", Cost: 5}}
	c.Policy = mustParse(t, `
tiers: {team: {windows: [{limit: 4}]}}
require_known_keys: true
organizations: {acme: {tier: team}}
keys: [{sha256: `+policy.HashKey(anna)+`, tier: "@organization", organization: acme}]
`)
	if all := c.Unusable(); len(all) != 1 || !strings.Contains(fmt.Sprint(all), "the tier team allows 4 requests") {
		t.Errorf("%+v", all)
	}
}
