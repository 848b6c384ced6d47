package gateway_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// noLimiter returns a limiter that panics when it is called, so that the request gets 500.
func noLimiter(*client.Client) gateway.Limiter { return struct{ gateway.Limiter }{} }

func (r *rig) wantMetric(t *testing.T, line string) {
	t.Helper()
	page := httptest.NewRecorder()
	r.gateway.Metrics().Handler("").ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if !strings.Contains(page.Body.String(), "\n"+line+"\n") {
		t.Errorf("the metrics lack %s", line)
	}
}

func TestLimitingOffRemovesOnlyLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const upstreamKey = "the-key-of-the-upstream"
		r := modelRig(t, setup{
			limiter: noLimiter,
			config: func(c *config.Config) {
				c.LimitingOff, c.UpstreamKey, c.CORS.Origins = true, upstreamKey, []string{"*"}
				c.Routes = append(c.Routes,
					route.Rule{Pattern: "/team", Tiers: []string{"team"}},
					route.Rule{Pattern: "/priced", Cost: 5000, CostFrom: reportedIn("X-Cost")})
			},
			upstream: func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				if r.URL.Path == "/priced" {
					w.Header().Set("X-Cost", "7")
				}
				io.WriteString(w, r.Header.Get("Authorization")+" "+string(body))
			},
		})
		preflight := []header{{"Origin", "https://app.example"}, {"Access-Control-Request-Method", "POST"}}
		for range 12 {
			for _, path := range []string{chatPath, "/v1/messages", "/search", "/priced", "/other"} {
				res := r.post(t, path, member, chatStream)
				if res.wantUncounted(t); string(res.body) != "Bearer "+upstreamKey+" "+chatStream || (res.header.Get("X-Cost") != "") != (path == "/priced") {
					t.Fatalf("%s: status %d, %s, %v", path, res.status, res.body, res.header)
				}
			}
			if public, asked := r.request(t, "GET", "/public", "", nil), r.request(t, "OPTIONS", "/", "", nil, preflight...); public.status != 200 || asked.status != 200 {
				t.Fatalf("without a key: statuses %d and %d", public.status, asked.status)
			}
		}
		r.request(t, "GET", "/other", "", nil).wantError(t, contract.InvalidAPIKey)
		r.request(t, "GET", "/other", suspended, nil).wantError(t, contract.Forbidden)
		r.request(t, "GET", "/team", free, nil).wantError(t, contract.Forbidden)
		tooLarge := io.MultiReader(strings.NewReader(strings.Repeat(" ", 2<<10))) // of unknown length
		r.request(t, "POST", chatPath, pro, tooLarge).wantAPIError(t, http.StatusRequestEntityTooLarge, "invalid_request_error")
	})
}

func TestLimitingIsSwitchedOffAndOnByReloading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{limiter: func(c *client.Client) gateway.Limiter {
			return &failingLimiter{Limiter: c, err: client.ErrUndecided}
		}})
		want := func(status int, gauge string) {
			t.Helper()
			f.awaitPolls()
			if res := f.request(t, "GET", "/templates", enterprise, nil); res.status != status {
				t.Errorf("status %d, want %d", res.status, status)
			}
			f.wantMetric(t, "sluice_gateway_limiting_off "+gauge)
		}
		want(http.StatusServiceUnavailable, "0")
		f.write(t, "gateway.yaml", followedConfig+"limiting: off\n")
		want(http.StatusOK, "1")
		time.Sleep(3 * time.Minute)
		f.logs.want(t, "limiting is off", 4)

		f.write(t, "gateway.yaml", followedConfig)
		want(http.StatusServiceUnavailable, "0")
		time.Sleep(3 * time.Minute)
		f.logs.want(t, "limiting is off", 4)
		f.logs.want(t, "limiting is on again", 1)

		// A broken policy doesn't block the switch, and the old one stays in force.
		f.write(t, "policy.yaml", "tiers: 1\n")
		want(http.StatusServiceUnavailable, "0")
		f.write(t, "gateway.yaml", followedConfig+"limiting: off\n")
		want(http.StatusOK, "1")
		f.request(t, "GET", "/templates", pro, nil).wantError(t, contract.Forbidden)
	})
}
