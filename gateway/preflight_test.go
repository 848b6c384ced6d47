package gateway_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/gateway/config"
)

// wantPreflight sends a browser's preflight and requires its status.
func (r *rig) wantPreflight(t *testing.T, status int, path string, more ...header) result {
	t.Helper()
	res := r.request(t, http.MethodOptions, path, "", nil, append(more, header{"Origin", "https://app.example"}, header{"Access-Control-Request-Method", "PUT"})...)
	if res.status != status {
		t.Fatalf("preflight for %s: status %d, want %d: %s", path, res.status, status, res.body)
	}
	return res
}

const preflightRoutes = "anonymous: {tier: visitors}\n" +
	"routes: [{pattern: /, cost: 3}, {pattern: /public, public: true, cost: 1}, {pattern: /others, tiers: [visitors]}]\n"

func TestPreflightsCostACustomerNothing(t *testing.T) {
	for _, cors := range []string{"", `cors: {origins: ["*"]}`, `cors: {origins: ["https://other.example"]}`} {
		runInBubble(t, cors, func(t *testing.T) {
			r := newRig(t, files(t, closedPolicy("windows: [{limit: 5}]"), allSources+preflightRoutes+cors))
			for _, path := range []string{"/", "/public", "/others"} {
				r.wantPreflight(t, 200, path+"?api_key="+pro)
			}
			r.wantPreflight(t, 200, "/", header{"X-Customer-Id", pro})
			r.wantPreflight(t, 200, "/public")
			r.wantUsed(t, pro, "requests", 0)
			r.wantStatus(t, 200, "/public", "").wantPassed(t, 5, 4)

			for range 5 {
				r.wantPreflight(t, 200, "/?api_key="+pro)
			}
			r.wantPreflight(t, 429, "/?api_key="+pro)
			r.wantStatus(t, 200, "/", pro).wantPassed(t, 10, 7)
			r.wantPreflight(t, 200, "/", header{"X-Auth-Token", pro}) // no browser sends that
			r.wantUsed(t, pro, "requests", 6)
		})
	}
}

func TestPreflightFromAnUnlistedOriginGetsNothingForFree(t *testing.T) {
	policy := closedPolicy("windows: [{limit: 50}]") + listing(suspended, "status: suspended")
	check := func(t *testing.T, r *rig) {
		if res := r.wantPreflight(t, 200, "/?key="+pro); len(res.body) > 0 {
			t.Errorf("the body is %q", res.body)
		}
		r.wantPreflight(t, 401, "/")
		r.wantPreflight(t, 401, "/?key="+unlisted)
		r.wantPreflight(t, 401, "/?key="+revoked)
		r.wantPreflight(t, 403, "/?key="+suspended)
		r.wantUsed(t, pro, "requests", 0)
	}
	runInBubble(t, "with a policy", func(t *testing.T) {
		s := files(t, policy, "key_from: [{query: key}]")
		s.upstream = replying(200, `{"paid": true}`)
		check(t, newRig(t, s))
	})
	runInBubble(t, "without a policy", func(t *testing.T) {
		check(t, withoutPolicy(t, policy, setup{config: func(c *config.Config) { c.KeyFrom = keysource.List{{Kind: keysource.Query, Name: "key"}} }}))
	})
}

func TestPreflightsGetTheHighestRateAndNoQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const policy = "tiers: {free: {windows: [{limit: 5, per: 1d}]}, pro: {windows: [{limit: 8, per: 1s}, {limit: 500, per: 1d}]}}\ndefault_tier: free"
		r := newRig(t, files(t, policy, `cors: {origins: ["*"]}`))
		for range 64 {
			for range 8 {
				r.wantPreflight(t, 200, "/")
			}
			r.wantPreflight(t, 429, "/")
			time.Sleep(2 * time.Second)
		}
	})
}
