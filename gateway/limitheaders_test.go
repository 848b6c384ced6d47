package gateway_test

import (
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

func TestHeadersOfAPlanWithoutRequestWindows(t *testing.T) {
	for name, windows := range map[string]string{"none": "unlimited", "a placeholder": "[{limit: 1000000000, per: 1s}]"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, files(t,
					"tiers: {t: {windows: "+windows+", meters: {search: [{limit: 2, per: 1h}], lockout: [{limit: 1, per: 2h}]}}}",
					"on_denial: {lockout: 1}\nroutes: [{pattern: /search, meters: {search: 1}}]"))
				r.wantStatus(t, 200, "/", free).wantHeader(t, contract.HeaderLimit, "")
				r.wantStatus(t, 200, "/search", free).wantPassed(t, 2, 1)
				r.wantStatus(t, 200, "/search", free).wantPassed(t, 2, 0)
				r.wantWait(t, "/search", 7200).wantHeader(t, contract.HeaderLimit, "2")
				r.wantWait(t, "/", 7200).wantHeader(t, contract.HeaderLimit, "1")
			})
		})
	}
}

func TestAMeterThatIsNotInThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, `
default_tier: free
tiers:
  free: {windows: [{limit: 5, per: 1m}], meters: {exports: none}}
  pro: {windows: [{limit: 50, per: 1m}], meters: {exports: [{limit: 2, per: 1h}]}}`,
			"routes: [{pattern: /export, meters: {exports: 1}}]"))
		for range 2 {
			res := r.wantStatus(t, 403, "/export", free)
			res.wantMessage(t, 403, "The plan of this API key doesn't include exports.")
			res.wantHeader(t, contract.HeaderRetryAfter, "")
			res.wantHeader(t, "X-RateLimit-Limit-Exports", "")
		}
		r.wantStatus(t, 200, "/", free).wantPassed(t, 5, 4)
	})
}

func TestAnUncountedRequestGetsNoNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Routes = []route.Rule{{Pattern: "/account", Unlimited: true}}
		}})
		r.wantStatus(t, 200, "/", free).wantPassed(t, 10, 9)
		r.wantStatus(t, 200, "/account", free).wantUncounted(t)
		r.wantStatus(t, 403, "/", suspended).wantUncounted(t)
		r.wantStatus(t, 401, "/", revoked).wantUncounted(t)
	})
}
