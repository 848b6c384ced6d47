package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// failing responds with the status in the query, a body and a request ID.
func failing(w http.ResponseWriter, r *http.Request) {
	status, _ := strconv.Atoi(r.URL.Query().Get("status"))
	w.Header().Set(contract.HeaderRequestID, "req_8f3a")
	w.WriteHeader(status)
	io.WriteString(w, "no coffee")
}

func TestErrorsSettingForAllRoutes(t *testing.T) {
	const routes = `
routes:
  - {pattern: /plain}
  - {pattern: /pass/, errors: pass}
  - {pattern: /pass/inherited}
  - {pattern: /replace, errors: replace}
  - {pattern: /replace_5xx, errors: replace_5xx}
  - {pattern: GET /usage, show: usage}
`
	type outcome struct {
		status  int
		ownBody bool
	}
	want := map[route.Errors]map[int]outcome{
		route.PassErrors:    {401: {401, true}, 418: {418, true}, 429: {429, true}, 503: {503, true}, 504: {504, true}},
		route.Replace5xx:    {401: {401, true}, 418: {418, true}, 429: {429, true}, 503: {503, false}, 504: {504, false}},
		route.ReplaceErrors: {401: {401, false}, 418: {400, false}, 429: {429, false}, 503: {503, false}, 504: {502, false}},
	}
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{upstream: failing})
		for i, step := range []struct {
			settings string
			usual    route.Errors
		}{
			{"policy: policy.yaml", route.Replace5xx},
			{"policy: policy.yaml\nerrors: pass", route.PassErrors},
			{"policy: policy.yaml\nerrors: replace", route.ReplaceErrors},
			{"errors: replace_5xx", route.Replace5xx},
			{"", route.ReplaceErrors},
		} {
			f.write(t, "gateway.yaml", routes+step.settings)
			f.hangUp()
			f.wantChanges(t, i+1)
			for path, setting := range map[string]route.Errors{
				"/plain": step.usual, "/unmatched": step.usual, "/pass/inherited": route.PassErrors,
				"/replace": route.ReplaceErrors, "/replace_5xx": route.Replace5xx,
			} {
				for sent, want := range want[setting] {
					target := fmt.Sprint(path, "?status=", sent)
					res := f.request(t, "GET", target, enterprise, nil)
					_, isSluices := contract.ParseBody(res.body)
					if got := (outcome{res.status, string(res.body) == "no coffee"}); got != want || isSluices == want.ownBody {
						t.Errorf("%s with %q: status %d, %s", target, step.settings, res.status, res.body)
					}
					asSent := setting != route.ReplaceErrors
					added := res.header["Retry-After"] != nil || res.header["Www-Authenticate"] != nil
					if slices.Equal(res.header[contract.HeaderRequestID], []string{"req_8f3a"}) != asSent || asSent && added {
						t.Errorf("%s with %q: headers %v", target, step.settings, res.header)
					}
					if head := f.request(t, "HEAD", target, enterprise, nil); head.status != res.status {
						t.Errorf("HEAD %s with %q: status %d, want %d", target, step.settings, head.status, res.status)
					}
				}
			}
			time.Sleep(time.Minute) // for a new limit
		}
	})
}

func TestErrorsSettingStillHidesTheUpstreamKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const secret = "the-key-of-the-upstream"
		r := newRig(t, setup{
			config:   func(c *config.Config) { c.Errors, c.UpstreamKey = route.PassErrors, secret },
			upstream: replying(http.StatusForbidden, secret+" has expired"),
		})
		r.request(t, "GET", "/", pro, nil).wantError(t, contract.Forbidden)
	})
}
