//go:build gateways

package gateways_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

const dryRunHeading = "# To log who a dry run (shadow: true) would have denied, uncomment "

func startDryRunNode(t *testing.T) *server.Node {
	return startNode(t, func(c *server.Config) {
		c.Policy, _ = policy.Parse([]byte("tiers: {trial: {windows: [{limit: 10, per: 1m}], shadow: true}}\ndefault_tier: trial"))
	})
}

// The edits are those of docs/gateway.md.
func TestEnvoyCanKeepAnOldLimitersHeaders(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		node := startDryRunNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{{
			"[x-ratelimit-limit, x-ratelimit-remaining, x-ratelimit-reset, ratelimit, ratelimit-policy]", "[]",
			"  drop_limits_from_api_429(headers)\n", "\n",
		}}
		g := p.start(t, s)
		for _, status := range []int{200, 429} {
			g.send(t, "GET", fmt.Sprintf("/api/items?status=%d", status), newKey(), "").wants(t, status, "X-RateLimit-Limit", "999")
		}
	})
}

// With the lines that its files show, each gateway logs exactly the requests over the limit. Clients
// neither see the mark nor can forge it.
func TestDryRun(t *testing.T) {
	file, err := os.ReadFile("envoy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	authz := file[strings.Index(string(file), "- name: envoy.filters.http.ext_authz\n"):strings.Index(string(file), "# Alternative 1:")]
	envoyLog := uncommented("envoy.yaml", dryRunHeading+"this block:")
	nginxLog := filepath.Join(t.TempDir(), "dry-run.log")
	for name, test := range map[string]struct {
		*program
		edits []edit
	}{
		"nginx": {nginx, []edit{{"# access_log /var/log/nginx/dry-run.log", "access_log " + nginxLog}}},
		"envoy": {envoy, []edit{envoyLog}},
		"envoy-ratelimit": {envoy, []edit{
			envoyLog, {"http.ext_authz:would_deny", "http.ratelimit:would_deny"},
			uncommented("envoy.yaml", "# To limit API keys this way, replace the two filters above with this filter:"), {string(authz), ""},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var g *gateway
			t.Cleanup(func() { // after the gateway has ended
				if g == nil {
					return
				}
				if test.program == nginx {
					lines, _ := os.ReadFile(nginxLog)
					g.log.Write(lines)
				}
				marks := regexp.MustCompile(`rate_limited;subject=key;identity=[0-9a-f]{32}`).FindAllString(g.log.String(), -1)
				if len(marks) != 7 || strings.Contains(g.log.String(), "forged") {
					t.Errorf("%d requests are marked, want 7:\n%s", len(marks), g.log)
				}
			})
			node := startDryRunNode(t)
			s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
			s.edits = test.edits
			g = test.start(t, s)
			key := newKey()
			for range 17 {
				a := g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key, "X-Sluice-Would-Deny", "forged")
				if a.wants(t, 200); strings.Contains(fmt.Sprint(a.header), "rate_limited") {
					t.Errorf("the client got %v", a.header)
				}
			}
			g.send(t, "GET", "/api/items", "", "", "X-Sluice-Would-Deny", "forged")
			g.send(t, "GET", "/elsewhere", "", "", "X-Sluice-Would-Deny", "forged")
		})
	}
}
