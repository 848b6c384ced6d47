package gateway_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

func TestShouldRetryOnEveryRoute(t *testing.T) {
	p, err := policy.Parse([]byte("{tiers: {pro: {windows: [{limit: 1, per: 121s}], concurrent: 1}}, default_tier: pro}"))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Policy, c.Anonymous.Tier = p, "pro"
			c.Routes = []route.Rule{{Pattern: "/model", API: "openai"}, {Pattern: "/run", Run: true}, {Pattern: "/public", Public: true}}
		}})
		r.request(t, "GET", "/", pro, nil)
		r.request(t, "GET", "/public", "", nil)
		time.Sleep(950 * time.Millisecond)
		for _, want := range []struct{ wait, retry string }{{"121", "false"}, {"120", ""}} {
			for path, key := range map[string]string{"/": pro, "/model": pro, "/run": pro, "/public": ""} {
				for range 3 { // the gateway repeats denials from its cache
					h := r.request(t, "GET", path, key, nil).header
					if h.Get("Retry-After") != want.wait || h.Get("X-Should-Retry") != want.retry {
						t.Errorf("%s: got %v, want %+v", path, h, want)
					}
				}
			}
			time.Sleep(90 * time.Millisecond)
		}
	})
}
