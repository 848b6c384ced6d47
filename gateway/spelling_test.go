package gateway_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

func TestRespelledPathsKeepTheirRulesAndTheirSpelling(t *testing.T) {
	routes := []route.Rule{
		{Pattern: "/admin/", Tiers: []string{"pro"}},
		{Pattern: "GET /reports/{id}", Cost: 2},
		{Pattern: "GET /health", Public: true, Unlimited: true},
	}
	for _, routes := range [][]route.Rule{routes, append(routes, route.Rule{Pattern: "/", Host: route.KeepHost})} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, setup{
				config:   func(c *config.Config) { c.Routes = routes },
				upstream: func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.RequestURI) },
			})
			for _, path := range []string{"/Admin/users", "/admin", "//admin/", "/admin.json"} {
				r.request(t, "GET", path, free, nil).wantError(t, contract.Forbidden)
			}
			for _, path := range []string{"/Health", "/health/", "/%68ealth"} {
				r.request(t, "GET", path, "", nil).wantError(t, contract.InvalidAPIKey)
			}
			for i, path := range []string{"/reports/AbC", "/REPORTS/AbC", "/reports/AbC/", "/%72eports//AbC"} {
				res := r.request(t, "GET", path, pro, nil)
				if used := 60 - r.left(t, pro); string(res.body) != path || int(used) != 2*(i+1) {
					t.Errorf("%s: the upstream got %s, and %d units are used", path, res.body, used)
				}
			}
		})
	}
}

func TestUnescapedCharacterKeepsTheOtherEscapes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.RequestURI) }})
		for path, want := range map[string]string{"/a%3Bb|c": "/a%3Bb%7Cc", "/a%2Fb|c": "/a%2Fb%7Cc"} {
			req, _ := http.NewRequestWithContext(t.Context(), "GET", r.url, nil)
			req.URL.Opaque = path // is sent as it is
			req.Header.Set("X-Api-Key", pro)
			res, err := r.transport.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(res.Body)
			res.Body.Close()
			if !strings.Contains(string(body), want) {
				t.Errorf("%s: %s, want %s", path, body, want)
			}
		}
	})
}
