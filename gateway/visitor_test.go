package gateway_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

const visitorRoutes = `routes:
  - {pattern: /public, public: true}
  - {pattern: /reserved, public: true, cost_header: X-Cost}
  - {pattern: /metered, public: true, cost: 0, meters: {search: 1}}
  - {pattern: /jobs, unlimited: true}
`

// visitorPolicy is openPolicy with meters. Append its keys.
var visitorPolicy = strings.NewReplacer(
	"plan: {", "plan: {meters: {search: [{limit: 50}]}, ",
	"visitors: {", "visitors: {meters: {search: [{limit: 5}]}, ",
	"partner: {", "partner: {meters: {search: unlimited}, ",
).Replace(openPolicy)

// onlyNodesHave is files, but the gateway doesn't get the policy.
func onlyNodesHave(t *testing.T, policyText, gatewayText string) setup {
	t.Helper()
	s := files(t, policyText, gatewayText)
	load := s.config
	s.node, s.config = mustParse(t, policyText), func(c *config.Config) {
		load(c)
		c.Policy = config.Default().Policy
	}
	return s
}

// withAndWithoutPolicy runs a test with a gateway that has the nodes' policy, and with one that doesn't.
func withAndWithoutPolicy(t *testing.T, name, policyText, gatewayText string, test func(*testing.T, *rig)) {
	t.Helper()
	runInBubble(t, name+" with policy", func(t *testing.T) { test(t, newRig(t, files(t, policyText, gatewayText))) })
	runInBubble(t, name+" without policy", func(t *testing.T) { test(t, newRig(t, onlyNodesHave(t, policyText, gatewayText))) })
}

func TestVisitorsAreLimitedWithAndWithoutPolicy(t *testing.T) {
	const file = behindProxy + visitorRoutes
	blocked := listing(revoked, "status: revoked") + listing("ip:192.0.2.66", "status: suspended") + listing("ip:192.0.2.67", "status: revoked")
	policy := visitorPolicy + blocked + listing(pro, "tier: plan") + listing("ip:192.0.2.7", "tier: partner")
	for _, path := range []string{"/public", "/reserved"} {
		withAndWithoutPolicy(t, path, policy, file, func(t *testing.T, r *rig) {
			r.wantStatus(t, 200, path, pro).wantPassed(t, 10, 9)
			r.wantStatus(t, 200, "/public", "").wantPassed(t, 3, 2)
			r.wantStatus(t, 200, path, madeUp(1)).wantPassed(t, 3, 1)
			r.wantStatus(t, 200, path, madeUp(2)).wantPassed(t, 3, 0)
			r.wantStatus(t, 429, path, madeUp(3))
			r.wantUsed(t, madeUp(1), "requests", 1)
			r.wantUsed(t, madeUp(3), "requests", 0)
			r.wantStatus(t, 200, path, pro).wantPassed(t, 10, 8)
			r.wantStatus(t, 401, path, revoked, at("192.0.2.1"))
			r.wantStatus(t, 200, path, madeUp(4), at("192.0.2.7")).wantPassed(t, 6, 5)
			for _, address := range []string{"192.0.2.66", "192.0.2.67"} {
				if body := r.wantStatus(t, 403, path, madeUp(5), at(address)).wantError(t, contract.Forbidden); !strings.Contains(body.Message, "IP address") {
					t.Errorf("the message is %q", body.Message)
				}
				r.wantStatus(t, 200, path, pro, at(address))
			}
			r.wantUsed(t, madeUp(5), "requests", 0)
			if res := r.request(t, "POST", path, madeUp(6), strings.NewReader(strings.Repeat("x", 101)), at("192.0.2.2")); res.status != 413 {
				t.Errorf("a body over the address's max_body gets %d", res.status)
			}
		})
	}
	withAndWithoutPolicy(t, "a key that is used up", policy, file, func(t *testing.T, r *rig) {
		for range 9 {
			r.wantStatus(t, 200, "/", unlisted)
		}
		// The key has the tighter window, and the address the smaller max_body.
		r.request(t, "POST", "/public", unlisted, strings.NewReader(strings.Repeat("x", 101)), at("192.0.2.2")).wantError(t, contract.PayloadTooLarge)
		r.wantStatus(t, 429, "/public", unlisted)
		r.wantStatus(t, 200, "/public", "").wantPassed(t, 3, 2)
	})
	withAndWithoutPolicy(t, "a route that counts only in meters", policy, file, func(t *testing.T, r *rig) {
		for i, status := range []int{200, 200, 200, 200, 200, 429} {
			r.wantStatus(t, status, "/metered", madeUp(i))
		}
		r.wantStatus(t, 200, "/public", "").wantPassed(t, 3, 2)
	})
	withAndWithoutPolicy(t, "IDs", policy, file+"key_from: [{trusted_header: X-Id}]", func(t *testing.T, r *rig) {
		r.wantStatus(t, 200, "/public", "", header{"X-Id", "42"}).wantPassed(t, 10, 9)
	})
	onlyBlocks := visitorPolicy + blocked + listing(pro, "organization: spam") + "organizations: {spam: {tier: plan, status: suspended}}"
	withAndWithoutPolicy(t, "a policy that only blocks", onlyBlocks, file, func(t *testing.T, r *rig) {
		for i := range 5 {
			r.wantStatus(t, 200, "/public", madeUp(i)).wantPassed(t, 10, 9)
		}
	})
	withAndWithoutPolicy(t, "the default tier for addresses", policy, visitorRoutes, func(t *testing.T, r *rig) {
		for i := range 10 {
			r.wantStatus(t, 200, "/public", madeUp(i)).wantPassed(t, 10, int64(9-i))
		}
		r.wantStatus(t, 429, "/public", madeUp(10))
		r.wantStatus(t, 429, "/public", "")
	})
}

// watchedNodes counts calls. If old is set, it ignores CustomersOnly as nodes of 0.6.0 do.
type watchedNodes struct {
	gateway.Limiter
	calls *atomic.Int64
	old   bool
}

func (l watchedNodes) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	l.calls.Add(1)
	req.CustomersOnly = req.CustomersOnly && !l.old
	return l.Limiter.Check(ctx, req)
}

func (l watchedNodes) CheckAll(ctx context.Context, reqs ...client.CheckRequest) (client.AllDecision, error) {
	l.calls.Add(1)
	return l.Limiter.CheckAll(ctx, reqs...)
}

func TestOnlyVisitorsCostASecondCall(t *testing.T) {
	customers := visitorPolicy + listing(pro, "tier: plan") + listing(revoked, "status: revoked")
	for name, c := range map[string]struct {
		policy, path, key string
		old, outage       bool
		status            int
		calls             int64
	}{
		"visitor":        {policy: customers, path: "/public", key: unlisted, status: 200, calls: 2},
		"customer":       {policy: customers, path: "/public", key: pro, status: 200, calls: 1},
		"no key":         {policy: customers, path: "/public", status: 200, calls: 1},
		"not public":     {policy: customers, path: "/", key: unlisted, status: 200, calls: 1},
		"rejected key":   {policy: customers + "require_known_keys: true", path: "/public", key: unlisted, status: 401, calls: 1},
		"no customers":   {policy: visitorPolicy + listing(revoked, "status: revoked"), path: "/public", key: unlisted, status: 200, calls: 1},
		"nodes of 0.6.0": {policy: customers, path: "/public", key: unlisted, old: true, status: 200, calls: 1},
		"failing open":   {policy: customers, path: "/public", key: unlisted, outage: true, status: 200, calls: 1},
	} {
		runInBubble(t, name, func(t *testing.T) {
			var calls atomic.Int64
			s := onlyNodesHave(t, c.policy, behindProxy+visitorRoutes)
			s.limiter = func(l *client.Client) gateway.Limiter {
				if c.outage {
					return watchedNodes{failingOpen{l}, &calls, false}
				}
				return watchedNodes{l, &calls, c.old}
			}
			r := newRig(t, s)
			before := calls.Load()
			r.wantStatus(t, c.status, c.path, c.key)
			if got := calls.Load() - before; got != c.calls {
				t.Errorf("%d calls, want %d", got, c.calls)
			}
		})
	}
}

// lookingUpNodes returns a rig whose node looks keys up in app, and whose gateway has no policy.
func lookingUpNodes(t *testing.T, app *lookuptest.App, gatewayText string) *rig {
	t.Helper()
	network := newMemoryNetwork(t)
	policy := visitorPolicy + listing(revoked, "status: revoked") +
		"\nkey_lookup: {on_failure: default_tier, prefixes: [sk_live_test_], url: " + app.Serve(t, listen(t, network)) + "}"
	s := onlyNodesHave(t, policy, gatewayText)
	s.network = network
	return newRig(t, s)
}

func TestVisitorsWhenOnlyTheNodesLookUpKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := new(lookuptest.App)
		app.Set(customer, `{"tier": "plan"}`)
		r := lookingUpNodes(t, app, behindProxy+visitorRoutes)
		r.wantStatus(t, 200, "/public", customer).wantPassed(t, 10, 9)
		r.wantStatus(t, 200, "/public", madeUp(1)).wantPassed(t, 3, 2) // outside the prefixes
		app.Override(lookuptest.Hang)
		r.wantStatus(t, 200, "/public", "sk_live_test_1").wantPassed(t, 3, 1)
		r.wantStatus(t, 200, "/reserved", "sk_live_test_2").wantPassed(t, 3, 0)
		r.wantStatus(t, 429, "/public", "sk_live_test_3")
		r.wantStatus(t, 200, "/public", customer).wantPassed(t, 10, 8)
	})
}

func TestVisitorsWhoseAddressTheNodesCannotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := onlyNodesHave(t, visitorPolicy+listing(pro, "tier: plan"), behindProxy+visitorRoutes)
		load := s.config
		s.config = func(c *config.Config) {
			load(c)
			c.Anonymous.Tier = "=12/1h" // the nodes have no call_limits
		}
		r := newRig(t, s)
		for range 10 {
			r.wantStatus(t, 200, "/public", madeUp(1))
		}
		r.wantStatus(t, 429, "/public", madeUp(1))
		r.wantStatus(t, 200, "/public", "").wantPassed(t, 12, 1)
		r.wantStatus(t, 200, "/public", madeUp(2))
		r.wantStatus(t, 429, "/public", madeUp(3))
		r.wantUsed(t, madeUp(3), "requests", 0)
		r.wantStatus(t, 200, "/public", pro)
	})
}

func TestRequestWithoutAKeyPaysItsRoutesPriceWhereKeysMustBeKnown(t *testing.T) {
	const policy = "tiers: {free: {windows: [{limit: 10}], meters: {calls: [{limit: 2, per: calendar_month}]}}}\n" +
		"default_tier: free\nrequire_known_keys: true"
	for _, tier := range []string{"", "anonymous: {tier: free}"} {
		runInBubble(t, tier, func(t *testing.T) {
			r := newRig(t, files(t, policy, "routes: [{pattern: /, meters: {calls: 1}}, {pattern: /rates, public: true, cost: 3}]\n"+tier))
			r.wantStatus(t, 200, "/rates", "")
			r.wantStatus(t, 200, "/rates", "")
			r.wantStatus(t, 429, "/rates", "")
			if left := r.wantStatus(t, 401, "/", "").number(t, contract.HeaderRemaining); left != 3 {
				t.Errorf("%d requests are left, want 3", left)
			}
		})
	}
}

func TestRequestWithoutAKeyPaysItsCostWithoutATier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, "tiers: {a: {windows: [{limit: 1}]}, b: {}}\nrequire_known_keys: true", "routes: [{pattern: /, public: true, cost: 25}]"))
		r.wantStatus(t, 200, "/", "").wantPassed(t, 60, 35)
		r.wantStatus(t, 200, "/", "")
		r.wantStatus(t, 429, "/", "")
	})
}
