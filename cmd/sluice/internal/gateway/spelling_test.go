package gateway_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/gateway/config"
	"github.com/overten/sluice/internal/racetest"
	"github.com/overten/sluice/limiter/contract"
)

func TestRespelledPathsKeepTheirRulesAndTheirSpelling(t *testing.T) {
	routes := []config.Route{
		{Pattern: "/admin/", Tiers: []string{"pro"}},
		{Pattern: "GET /reports/{id}", Cost: 2},
		{Pattern: "GET /health", Public: true, Unlimited: true},
	}
	for _, routes := range [][]config.Route{routes, append(routes, config.Route{Pattern: "/", KeepHost: true})} {
		racetest.Bubble(t, func(t *testing.T) {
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
