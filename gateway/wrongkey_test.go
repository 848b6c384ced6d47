package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// wantWrongKeys requires that so many wrong keys of all kinds get 401, and the next one a short 429.
func (r *rig) wantWrongKeys(t *testing.T, n int, path string, headers ...header) {
	t.Helper()
	for i := range n {
		r.wantStatus(t, 401, path, []string{madeUp(i), revoked, "mal formed", ""}[i%4], headers...)
	}
	res := r.wantStatus(t, 429, path, unlisted, headers...)
	if body, _ := contract.ParseBody(res.body); res.number(t, "Retry-After") > 60 || strings.Contains(body.Message, "API key") {
		t.Errorf("Retry-After is %s, and the body %s", res.header.Get("Retry-After"), res.body)
	}
}

func closedPolicy(visitors string) string {
	return "tiers:\n  plan: {windows: [{limit: 10}]}\n  visitors: {any_key: true, " + visitors + "}\n" +
		"default_tier: plan\nrequire_known_keys: true\nkeys:\n" + listing(pro, "tier: plan") + listing(revoked, "status: revoked")
}

const wrongKeyRoutes = behindProxy + "routes: [{pattern: /public, public: true}, {pattern: /jobs, unlimited: true}]\n"

func TestWrongKeysCountAgainstTheRateLimitOfTheirAddress(t *testing.T) {
	for _, path := range []string{"/", "/jobs"} {
		runInBubble(t, path, func(t *testing.T) {
			r := newRig(t, files(t, closedPolicy("windows: [{limit: 5}]"), wrongKeyRoutes))
			lines := r.logAccess(t)
			r.wantStatus(t, 200, "/public", "")
			r.wantWrongKeys(t, 4, path)
			r.wantStatus(t, 429, "/public", "")
			r.wantStatus(t, 200, "/", pro).wantPassed(t, 10, 9)
			r.wantStatus(t, 401, path, unlisted, at("192.0.2.1"))
			time.Sleep(time.Minute + time.Second)
			r.wantStatus(t, 401, path, unlisted)
			if line := lines()[5].text; !strings.Contains(line, `"reason":"rate_limited","subject":"address","meter":"requests","limit":5,"window":"1m"`) {
				t.Errorf("the access log has %s", line)
			}
		})
	}
}

func TestWrongKeysUseNoQuota(t *testing.T) {
	for windows, allowed := range map[string]int{
		"{limit: 5}, {limit: 3, per: calendar_month}":                  5,
		"{limit: 5, per: 10s}, {limit: 3, per: 1d}":                    5,
		"{limit: 1, per: 1s, burst: 4}, {limit: 3, per: calendar_day}": 4,
		"{limit: 3, per: 1h}":                                          60,
	} {
		runInBubble(t, windows, func(t *testing.T) {
			r := newRig(t, files(t, closedPolicy("windows: ["+windows+"]"), wrongKeyRoutes))
			r.wantWrongKeys(t, allowed, "/")
			r.wantStatus(t, 200, "/public", "").wantPassed(t, 3, 2)
			r.wantStatus(t, 200, "/", pro).wantPassed(t, 10, 9)
		})
	}
}

func TestMissingKeyUsesNoQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, "tiers: {free: {windows: [{limit: 5, per: calendar_month}]}}", "routes: [{pattern: /public, public: true}]"))
		for range 60 {
			r.wantStatus(t, 401, "/", "")
		}
		if wait := r.wantStatus(t, 429, "/", "").number(t, "Retry-After"); wait != 60 {
			t.Errorf("Retry-After is %d", wait)
		}
		r.wantStatus(t, 200, "/public", "").wantPassed(t, 5, 4)
	})
}

func TestWrongKeysFromAListedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		policy := closedPolicy("windows: [{limit: 2}]") + listing("ip:192.0.2.1", "tier: plan") +
			listing("ip:192.0.2.2", "windows: [{limit: 7}, {limit: 3, per: 1d}]")
		r := newRig(t, files(t, policy, wrongKeyRoutes))
		r.wantWrongKeys(t, 10, "/", at("192.0.2.1"))
		r.wantWrongKeys(t, 7, "/", at("192.0.2.2"))
		r.wantStatus(t, 200, "/public", "", at("192.0.2.2")).wantPassed(t, 3, 2)
	})
}

func TestWrongKeysKeepTheir401WhereNothingIsLimited(t *testing.T) {
	for name, c := range map[string]struct {
		visitors, more string
		err            error
	}{
		"dry run":            {visitors: "shadow: true, windows: [{limit: 1}]"},
		"dry run of a quota": {visitors: "shadow: true, windows: [{limit: 1}, {limit: 9, per: 1d}]"},
		"limiting off":       {visitors: "windows: [{limit: 1}]", more: "limiting: off"},
		"no node responds":   {visitors: "windows: [{limit: 1}]", err: client.ErrUndecided},
	} {
		runInBubble(t, name, func(t *testing.T) {
			s := files(t, closedPolicy(c.visitors), wrongKeyRoutes+c.more)
			s.limiter = func(l *client.Client) gateway.Limiter { return &failingLimiter{Limiter: l, err: c.err} }
			r := newRig(t, s)
			for _, key := range []string{unlisted, revoked, "mal formed", ""} {
				r.wantStatus(t, 401, "/", key)
			}
		})
	}
}

func TestWrongKeysDoNotLockOutANewCustomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "", "")
		r.app.Set(customer, `{"tier": "pro"}`)
		r.wantWrongKeys(t, 5, "/")
		r.wantStatus(t, 200, "/", customer).wantPassed(t, 60, 59)
	})
}

func TestWrongKeysAtAGatewayWithoutPolicy(t *testing.T) {
	policy := "tiers: {pro: {any_key: true, windows: [{limit: 3, per: calendar_month}]}}\ndefault_tier: pro\nrequire_known_keys: true\nkeys:\n" +
		listing(revoked, "status: revoked")
	for _, path := range []string{"/", "/usage"} {
		runInBubble(t, fmt.Sprint("on ", path), func(t *testing.T) {
			r := withoutPolicy(t, policy, setup{}, route.Rule{Pattern: "/public", Public: true}, route.Rule{Pattern: "GET /usage", Respond: template.UsageDocument})
			for i := range 60 {
				r.wantStatus(t, 401, path, []string{madeUp(i), "without_the_prefix", ""}[i%3])
			}
			r.wantWrongKeys(t, 0, path)
			r.wantStatus(t, 200, "/public", "").wantPassed(t, 3, 2)
		})
	}
}

func TestSecondValueGetsNoRevokedKeyPastAPublicRoute(t *testing.T) {
	bearer := func(key string) header { return header{"Authorization", "Bearer " + key} }
	for name, c := range map[string]struct {
		more, query string
		headers     []header
	}{
		"two keys":                  {headers: []header{bearer(revoked), {"X-Api-Key", unlisted}}},
		"a customer's key":          {headers: []header{bearer(pro), {"X_Api_Key", revoked}}},
		"two Authorization headers": {headers: []header{{"Authorization", "Other x"}, bearer(revoked)}},
		"an unrelated token":        {headers: []header{bearer(revoked), {"X-Api-Key", "x"}}},
		"a malformed key":           {headers: []header{bearer(revoked), {"X-Api-Key", "sk_live_é"}}},
		"joined headers":            {headers: []header{{"X-Api-Key", "x, " + revoked}}},
		"a second word":             {headers: []header{bearer(revoked + " x")}},
		"prefixes":                  {more: "key_prefixes: [sk_]", headers: []header{bearer(revoked), {"X-Api-Key", "a:b"}}},
		"limiting off":              {more: "limiting: off", headers: []header{bearer(revoked), {"X-Api-Key", unlisted}}},
		"a malformed parameter":     {more: "key_from: [{query: k}]", query: "?k=%zz&k=" + revoked},
		"a revoked ID": {
			more: "key_from: [bearer, {trusted_header: X-Id}]\nkey_prefixes: [sk_]", headers: []header{bearer(pro), {"X-Id", revoked}},
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := newRig(t, files(t, closedPolicy("windows: [{limit: 5}]"), wrongKeyRoutes+c.more))
			r.wantStatus(t, 401, "/public"+c.query, "", c.headers...)
		})
	}
}

func TestPublicRouteWithSeveralValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, closedPolicy("windows: [{limit: 2}]"), wrongKeyRoutes+"key_prefixes: [sk_live_]"))
		malformed, second := header{"Authorization", "Bearer sk_live_é"}, header{"Authorization", "Bearer " + unlisted}
		r.wantStatus(t, 200, "/public", "", malformed).wantPassed(t, 2, 1)
		r.wantStatus(t, 200, "/public", "", malformed, header{"X-Api-Key", pro}).wantPassed(t, 10, 9)
		r.wantStatus(t, 401, "/", "", malformed, header{"X-Api-Key", pro}, at("192.0.2.1"))
		r.wantStatus(t, 401, "/public", "", second, header{"X-Api-Key", pro})
		r.wantStatus(t, 429, "/public", "", second, header{"X-Api-Key", pro})
	})
}
