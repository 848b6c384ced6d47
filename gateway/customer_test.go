package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// openPolicy accepts any key. Append its keys.
const openPolicy = `
tiers:
  plan: {windows: [{limit: 10}], max_body: 1KiB}
  visitors: {any_key: true, windows: [{limit: 3, per: 1h}], max_body: 100}
  strict: {any_key: true, windows: [{limit: 1, per: 1h}]}
  partner: {windows: [{limit: 6, per: 1h}]}
default_tier: plan
keys:
`

const behindProxy = "trusted_proxies: [127.0.0.1]\nanonymous: {tier: visitors}\n"

func at(address string) header { return header{"X-Forwarded-For", address} }

func madeUp(n int) string { return fmt.Sprint("sk_live_made_up_", n) }

func echoAuthorization(w http.ResponseWriter, r *http.Request) {
	io.WriteString(w, r.Header.Get("Authorization"))
}

// failingOpen is a limiter of which no node responds.
type failingOpen struct{ gateway.Limiter }

func (failingOpen) Check(context.Context, client.CheckRequest) (client.Decision, error) {
	return client.Decision{Allowed: true}, nil
}

func (failingOpen) CheckAll(_ context.Context, checks ...client.CheckRequest) (client.AllDecision, error) {
	return client.AllDecision{Allowed: true, Each: slices.Repeat([]client.Decision{{Allowed: true}}, len(checks))}, nil
}

func TestOnlyCustomersGetTheUpstreamsKey(t *testing.T) {
	const file = `upstream_key_file: upstream.key
cors: {origins: ["*"]}
routes: [{pattern: /jobs, unlimited: true}, {pattern: /public, public: true}, {pattern: /health, public: true, unlimited: true}]
`
	policy := openPolicy + listing(pro, "tier: plan")
	for name, c := range map[string]struct {
		policy, more string
		outage       bool
	}{
		"plain":        {policy: policy},
		"limiting off": {policy: policy, more: "limiting: off"},
		"failing open": {policy: policy, more: "fail: open", outage: true},
		"dry run":      {policy: strings.Replace(policy, "plan: {", "plan: {shadow: true, ", 1)},
	} {
		runInBubble(t, name, func(t *testing.T) {
			s := files(t, c.policy, file+c.more)
			s.upstream = echoAuthorization
			if c.outage {
				s.limiter = func(c *client.Client) gateway.Limiter { return failingOpen{c} }
			}
			r := newRig(t, s)
			for _, path := range []string{"/", "/jobs", "/public", "/health"} {
				if got := string(r.wantStatus(t, 200, path, pro).body); got != "Bearer the-key-of-the-upstream" {
					t.Errorf("%s: for a customer the upstream got %q", path, got)
				}
			}
			r.wantStatus(t, 401, "/", unlisted)
			r.wantStatus(t, 401, "/jobs", unlisted)
			r.wantStatus(t, 401, "/", unlisted, header{"Connection", "Upgrade"}, header{"Upgrade", "websocket"})
			r.request(t, "POST", "/a.B/C", unlisted, nil, header{"Content-Type", "application/grpc-web"}).wantHeader(t, "Grpc-Status", "16")
			preflight := []header{{"Origin", "https://app.example"}, {"Access-Control-Request-Method", "POST"}}
			r.request(t, "OPTIONS", "/", unlisted, nil, preflight...).wantError(t, contract.InvalidAPIKey)
			r.wantUsed(t, unlisted, "requests", 0)

			for _, res := range []result{
				r.wantStatus(t, 200, "/public", unlisted), r.wantStatus(t, 200, "/health", unlisted),
				r.wantStatus(t, 200, "/public", ""), r.request(t, "OPTIONS", "/", "", nil, preflight...),
			} {
				if res.status != 200 || len(res.body) > 0 {
					t.Errorf("status %d: for no customer the upstream got %q", res.status, res.body)
				}
			}
		})
	}
}

func TestUpstreamsKeyNeedsASuccessfulLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{config: withProviderKey, upstream: echoAuthorization},
			"on_failure: default_tier, prefixes: [sk_live_test_]", "default_tier: free")
		r.app.Set(customer, `{"tier": "pro"}`)
		if got := string(r.wantStatus(t, 200, "/", customer).body); got != "Bearer "+providerKey {
			t.Errorf("for a customer the upstream got %q", got)
		}
		r.wantStatus(t, 401, "/", "sk_live_outside_the_prefixes")
		r.app.Override(lookuptest.Hang)
		for _, path := range []string{"/", "/unlimited", "/public"} {
			r.wantStatus(t, 503, path, unlisted).wantHeader(t, "Retry-After", "1")
		}
		r.wantStatus(t, 200, "/", customer)
	})
}

func TestFilesWithoutAnyCustomerForTheUpstreamsKey(t *testing.T) {
	const (
		tiers   = "tiers: {plan: {windows: [{limit: 9}]}}\ndefault_tier: plan\n"
		withKey = "policy: policy.yaml\nupstream_key_file: provider.key\n"
		onlyIDs = "key_from: [{trusted_header: X-Id}]\ntrusted_proxies: [10.0.0.1]\nupstream_key_header: Authorization\n"
		lookup  = `key_lookup: {url: "https://app.example/", prefixes: [%s]}`
	)
	blocked := tiers + "keys:\n" + listing(pro, "status: revoked")
	for _, c := range []struct{ policy, gateway, want string }{
		{"", "upstream_key_file: provider.key", `line 1: upstream_key_file: only customers get this key, and without the nodes' policy file the gateway knows none: add the line "policy: policy.yaml"`},
		{tiers, withKey, `line 2: upstream_key_file: only customers get this key, and the policy has none: add each customer's key to the policy, as in "keys: [{sha256: HASH, tier: plan}]"`},
		{blocked, withKey, "the policy has none"},
		{tiers + fmt.Sprintf(lookup, "ab_"), withKey + "key_prefixes: [sk_]", "add the policy's key_lookup.prefixes to key_prefixes"},
		{tiers + fmt.Sprintf(lookup, "ab_"), withKey, ""},
		{tiers + "keys:\n" + listing(pro, "tier: plan"), withKey, ""},
		{blocked + "require_known_keys: true", withKey, ""},
		{"", "upstream_key_file: provider.key\n" + onlyIDs, ""},
		{"", strings.Replace(allSources, "sk_live_", "", 1), "line 2: key_from[5]: a client could send a customer's ID as its API key"},
		{tiers + fmt.Sprintf(lookup, "cus_"), withKey + strings.Replace(onlyIDs, "[{", "[bearer, {", 1), "a client could send a customer's ID"},
	} {
		f := &followed{dir: t.TempDir()}
		f.write(t, "policy.yaml", c.policy)
		f.write(t, "gateway.yaml", c.gateway)
		f.write(t, "provider.key", providerKey)
		_, err := config.Open(f.dir + "/gateway.yaml").Load()
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s\n%s\ngot %v, want %q", c.policy, c.gateway, err, c.want)
		}
	}
}

func TestRevokingTheLastCustomerIsNoConfigurationError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		f.write(t, "provider.key", providerKey)
		f.write(t, "gateway.yaml", followedConfig+"upstream_key_file: provider.key\n")
		f.hangUp()
		f.wantStatus(t, 200, "/", enterprise)
		f.write(t, "policy.yaml", followedPolicy+listing(enterprise, "tier: enterprise, status: revoked"))
		f.hangUp()
		f.wantStatus(t, 401, "/", enterprise)
	})
}

func TestUnknownKeysCountForTheirAddressOnPublicRoutes(t *testing.T) {
	const routes = `routes:
  - {pattern: /public, public: true}
  - {pattern: /signup, public: true, also: [{tier: strict, by: [customer], tiers: [visitors]}]}
  - {pattern: /health, public: true, unlimited: true}
`
	policy := openPolicy + listing(pro, "tier: plan") + listing("ip:192.0.2.66", "status: suspended") + listing("ip:192.0.2.7", "tier: partner")
	runInBubble(t, "limits", func(t *testing.T) {
		r := newRig(t, files(t, policy, behindProxy+routes))
		lines := r.logAccess(t)
		r.wantStatus(t, 200, "/public", "").wantPassed(t, 3, 2)
		r.wantStatus(t, 200, "/public", madeUp(1)).wantPassed(t, 3, 1)
		r.wantStatus(t, 200, "/public", madeUp(2)).wantPassed(t, 3, 0)
		r.wantStatus(t, 429, "/public", madeUp(3))
		r.wantStatus(t, 429, "/public", "")
		r.wantUsed(t, madeUp(1), "requests", 1)
		r.wantUsed(t, madeUp(3), "requests", 0)
		r.wantStatus(t, 200, "/public", pro).wantPassed(t, 10, 9)
		r.wantStatus(t, 200, "/", madeUp(3)).wantPassed(t, 10, 9) // the API may know it
		r.wantStatus(t, 200, "/health", madeUp(3))
		if line := lines()[3].text; !strings.Contains(line, `"subject":"address","meter":"requests","limit":3,"window":"1h"`) {
			t.Errorf("the access log has %s", line)
		}
	})
	runInBubble(t, "other rules for visitors", func(t *testing.T) {
		r := newRig(t, files(t, policy, behindProxy+routes))
		r.wantStatus(t, 200, "/signup", madeUp(1))
		r.wantStatus(t, 429, "/signup", madeUp(2))
		r.wantStatus(t, 429, "/signup", "")
		r.request(t, "POST", "/public", madeUp(3), strings.NewReader(strings.Repeat("x", 101))).wantError(t, contract.PayloadTooLarge)
		r.wantStatus(t, 403, "/public", madeUp(4), at("192.0.2.66"))
		r.wantStatus(t, 403, "/health", madeUp(4), at("192.0.2.66"))
		r.wantStatus(t, 200, "/public", madeUp(4), at("192.0.2.7")).wantPassed(t, 6, 5)
	})
	runInBubble(t, "a policy without customers", func(t *testing.T) {
		r := newRig(t, files(t, openPolicy+listing(revoked, "status: revoked"), behindProxy+routes))
		for i := range 5 {
			r.wantStatus(t, 200, "/public", madeUp(i)).wantPassed(t, 10, 9)
		}
	})
	runInBubble(t, "IDs are customers", func(t *testing.T) {
		r := newRig(t, files(t, policy, behindProxy+routes+"key_from: [{trusted_header: X-Id}]"))
		r.wantStatus(t, 200, "/public", "", header{"X-Id", "42"}).wantPassed(t, 10, 9)
	})
	runInBubble(t, "during an outage of the application", func(t *testing.T) {
		r := newLookupRig(t, setup{}, "on_failure: default_tier", "default_tier: free")
		r.app.Override(lookuptest.Hang)
		for i := range 5 {
			r.wantStatus(t, 200, "/public", madeUp(i))
		}
		r.wantStatus(t, 429, "/public", madeUp(5))
	})
}

func TestNoKeyOrIDSharesACountOfSluiceItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, from := range []string{"key_prefixes: []\nkey_from: [bearer, {query: key}]", "key_from: [{trusted_header: X-Id}]"} {
			r := newRig(t, files(t, openPolicy+listing(pro, "tier: plan"), behindProxy+from+"\nroutes: [{pattern: /public, public: true}]"))
			for _, key := range []string{
				"ip:192.0.2.1", "@organization acme", "also " + strings.Repeat("a", 64), "preflights of ip:192.0.2.1", pro + " 00 unverified",
			} {
				r.wantStatus(t, 401, "/?key="+strings.ReplaceAll(key, " ", "%20"), "", header{"X-Id", key})
				r.wantStatus(t, 401, "/", key)
			}
			r.wantStatus(t, 200, "/public", "", at("192.0.2.1")).wantPassed(t, 3, 2)
		}
	})
}

func TestAnAddresssEntryAppliesInAlso(t *testing.T) {
	const routes = `routes:
  - {pattern: /all, public: true, also: [{tier: strict, by: [address]}]}
  - {pattern: /route, also: [{tier: strict, by: [address, route]}]}
  - {pattern: /pair, also: [{tier: strict, by: [address, {query: user}]}]}
  - {pattern: /others, also: [{tier: strict, by: [address], tiers: [partner]}]}
`
	policy := openPolicy + listing(pro, "tier: plan") +
		listing("ip:192.0.2.66", "tier: strict, status: suspended") + listing("ip:2001:db8::/64", "status: revoked") +
		listing("ip:192.0.2.7", "tier: partner") + listing("ip:192.0.2.8", "tier: strict, windows: [{limit: 4, per: 1h}]") +
		listing("ip:192.0.2.9", "tier: strict, name: Office")
	for _, more := range []string{"", "limiting: off"} {
		runInBubble(t, "status "+more, func(t *testing.T) {
			r := newRig(t, files(t, policy, behindProxy+routes+more))
			for _, path := range []string{"/all", "/route", "/pair"} {
				for _, address := range []string{"192.0.2.66", "2001:db8::1"} {
					if body := r.wantStatus(t, 403, path, pro, at(address)).wantError(t, contract.Forbidden); !strings.Contains(body.Message, "IP address") {
						t.Errorf("the message is %q", body.Message)
					}
				}
			}
			r.wantUsed(t, pro, "requests", 0)
			r.wantStatus(t, 200, "/all", pro, at("192.0.2.1"))
			r.wantStatus(t, 200, "/others", pro, at("192.0.2.66"))
		})
	}
	runInBubble(t, "limits", func(t *testing.T) {
		r := newRig(t, files(t, policy+"require_known_keys: true", behindProxy+routes))
		r.wantStatus(t, 200, "/all", pro, at("192.0.2.7")).wantPassed(t, 6, 5)
		r.wantStatus(t, 200, "/route", pro, at("192.0.2.7")).wantPassed(t, 6, 4)
		r.wantStatus(t, 200, "/all", "", at("192.0.2.7")).wantPassed(t, 6, 3)
		r.wantStatus(t, 200, "/pair", pro, at("192.0.2.7")).wantPassed(t, 1, 0)
		r.wantStatus(t, 200, "/all", pro, at("192.0.2.8")).wantPassed(t, 4, 3)
		r.wantStatus(t, 200, "/all", pro, at("192.0.2.9")).wantPassed(t, 1, 0)
		r.wantStatus(t, 200, "/route", pro, at("192.0.2.9")).wantPassed(t, 1, 0)
	})
}

func TestGatewayWithoutPolicyAsksAboutKeysThatItDoesNotCount(t *testing.T) {
	policy := "tiers: {plan: {windows: [{limit: 2}], max_body: 10}}\ndefault_tier: plan\nrequire_known_keys: true\nkeys:\n" +
		listing(pro, "tier: plan") + listing(revoked, "status: revoked") + listing(suspended, "status: suspended")
	routes := []route.Rule{{Pattern: "/jobs", Unlimited: true}, {Pattern: "/health", Public: true, Unlimited: true}, {Pattern: "GET /usage", Respond: template.UsageDocument}}
	wantChecked := func(t *testing.T, r *rig, path string) {
		t.Helper()
		for key, status := range map[string]int{pro: 200, revoked: 401, unlisted: 401, suspended: 403} {
			r.wantStatus(t, status, path, key)
		}
	}
	runInBubble(t, "unlimited", func(t *testing.T) {
		r := withoutPolicy(t, policy, setup{}, routes...)
		wantChecked(t, r, "/jobs")
		wantChecked(t, r, "/usage")
		r.wantUsed(t, pro, "requests", 0)
		r.request(t, "POST", "/jobs", pro, strings.NewReader("more than ten bytes")).wantError(t, contract.PayloadTooLarge)
		for _, status := range []int{200, 200, 429} {
			r.wantStatus(t, status, "/", pro)
		}
		wantChecked(t, r, "/jobs")
	})
	runInBubble(t, "limiting off", func(t *testing.T) {
		r := withoutPolicy(t, policy, setup{config: func(c *config.Config) { c.LimitingOff = true }}, routes...)
		for range 3 {
			wantChecked(t, r, "/")
		}
		r.wantUsed(t, pro, "requests", 0)
	})
	for name, c := range map[string]struct {
		err    error
		off    bool
		status int
	}{
		"no node responds":                   {client.ErrUndecided, false, 200},
		"the call is rejected":               {io.ErrClosedPipe, false, 500},
		"the call is rejected, limiting off": {io.ErrClosedPipe, true, 200},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := withoutPolicy(t, policy, setup{
				config:  func(cfg *config.Config) { cfg.LimitingOff = c.off },
				limiter: func(l *client.Client) gateway.Limiter { return &failingLimiter{Limiter: l, err: c.err} },
			}, routes...)
			r.wantStatus(t, c.status, "/jobs", pro)
			r.wantStatus(t, 200, "/health", pro)
		})
	}
}
