package gateway_test

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

func TestErrorsSettingForAllRoutes(t *testing.T) {
	const config = `
policy: policy.yaml
routes:
  - {pattern: /plain}
  - {pattern: /pass, errors: pass}
  - {pattern: /replace, errors: replace}
  - {pattern: GET /usage, show: usage}
`
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{upstream: replying(http.StatusTeapot, "no coffee")})
		for i, step := range []struct {
			setting string
			passing []string
		}{
			{"", []string{"/pass"}},
			{"errors: pass", []string{"/pass", "/plain", "/unmatched"}},
			{"errors: replace", []string{"/pass"}},
		} {
			f.write(t, "gateway.yaml", config+step.setting)
			f.hangUp()
			f.wantChanges(t, i+1)
			for _, path := range []string{"/plain", "/pass", "/replace", "/unmatched"} {
				res := f.request(t, "GET", path, enterprise, nil)
				if !slices.Contains(step.passing, path) {
					res.wantError(t, contract.InvalidRequest)
				} else if res.status != http.StatusTeapot || string(res.body) != "no coffee" {
					t.Errorf("%s with %q: status %d, %s", path, step.setting, res.status, res.body)
				}
				if head := f.request(t, "HEAD", path, enterprise, nil); head.status != res.status {
					t.Errorf("HEAD %s with %q: status %d, want %d", path, step.setting, head.status, res.status)
				}
			}
		}
	})
}

func TestErrorsSettingStillHidesTheUpstreamKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const secret = "the-key-of-the-upstream"
		r := newRig(t, setup{
			config:   func(c *config.Config) { c.PassErrors, c.UpstreamKey = true, secret },
			upstream: replying(http.StatusForbidden, secret+" has expired"),
		})
		r.request(t, "GET", "/", pro, nil).wantError(t, contract.Forbidden)
	})
}
