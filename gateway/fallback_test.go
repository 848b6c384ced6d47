package gateway_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// newFallbackRig returns a rig with on_failure: default_tier, whose application is down.
func newFallbackRig(t *testing.T, defaultTier string) *lookupRig {
	s := setup{config: func(c *config.Config) {
		c.Routes = append(c.Routes,
			route.Rule{Pattern: "GET /v1/usage", Respond: template.UsageDocument},
			route.Rule{Pattern: "/paid", Tiers: []string{"pro"}},
			route.Rule{Pattern: "/costly", Cost: 11},
		)
	}}
	r := newLookupRig(t, s, "ttl: 2s, max_stale: 4s, on_failure: default_tier", "require_known_keys: true\ndefault_tier: "+defaultTier)
	r.app.Set(customer, `{"tier": "pro"}`)
	r.app.Override(lookuptest.Fail)
	return r
}

func (r result) wantUnverified(t *testing.T) {
	t.Helper()
	r.wantError(t, contract.ServiceUnavailable)
	if r.header.Get("Retry-After") != "1" || !strings.Contains(string(r.body), "could not be verified") {
		t.Errorf("got %v, %s", r.header, r.body)
	}
}

func TestTheFallbackHasItsOwnCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFallbackRig(t, "free")
		for left := range int64(10) {
			r.post(t, "/", customer, "").wantPassed(t, 10, 9-left)
		}
		r.post(t, "/", customer, "").wantError(t, contract.RateLimitExceeded)

		r.app.Override(nil)
		time.Sleep(2 * time.Second)
		r.post(t, "/", customer, "").wantPassed(t, 60, 59)

		r.app.Override(lookuptest.Fail)
		time.Sleep(30 * time.Second)
		r.post(t, "/", customer, "").wantError(t, contract.RateLimitExceeded)
	})
}

func TestTheFallbackNeverAnnouncesALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFallbackRig(t, "hourly")
		last := r.post(t, "/", customer, "")
		if last.wantUncounted(t); last.status != 200 {
			t.Errorf("the last unit: got %d, %v", last.status, last.header)
		}
		r.post(t, "/", customer, "").wantUnverified(t)
		r.wantMetric(t, `sluice_gateway_requests_total{code="lookup_pending",outcome="refused"} 1`)
	})
}

func TestTheFallbackNeverRejectsARequestForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFallbackRig(t, "free")
		r.post(t, "/paid", customer, "").wantUnverified(t)
		r.post(t, "/costly", customer, "").wantUnverified(t)
		r.post(t, "/", customer, strings.Repeat("x", 2000)).wantUnverified(t)
		r.request(t, "GET", "/v1/usage", customer, nil).wantUnverified(t)
	})
	synctest.Test(t, func(t *testing.T) {
		newFallbackRig(t, "anonymous").post(t, "/run", customer, "").wantUnverified(t) // the tier has no runs
	})
	synctest.Test(t, func(t *testing.T) {
		prompt := `{"model": "m", "messages": [{"role": "user", "content": "` + strings.Repeat("word ", 400) + `"}]}`
		got := newFallbackRig(t, "team").post(t, chatPath, customer, prompt)
		if got.status != 503 || got.header.Get("Retry-After") != "1" || !strings.Contains(string(got.body), "could not be verified") {
			t.Errorf("a prompt above the default tier's limit: got %d, %v, %s", got.status, got.header, got.body)
		}
	})
}
