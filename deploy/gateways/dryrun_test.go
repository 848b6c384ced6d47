//go:build gateways

package gateways_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/fcgi"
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

// withRateLimitService returns the edits that make Envoy call the nodes as its rate limit service.
func withRateLimitService(t *testing.T) []edit {
	authz, err := partOf(envoy.read(t))("envoy.yaml", "- name: envoy.filters.http.ext_authz\n", "# Alternative 1:")
	if err != nil {
		t.Fatal(err)
	}
	return []edit{uncommented("envoy.yaml", "# To limit API keys this way, replace the two filters above with this filter:"), {authz, ""}}
}

func TestWhoseLimitTheClientGets(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, p *program, edits ...edit) {
		start := func(node *server.Node) *gateway {
			s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
			s.edits = edits
			return p.start(t, s)
		}
		dryRun, enforced := start(startDryRunNode(t)), start(startNode(t))
		for _, c := range []struct {
			*gateway
			query, want string
		}{
			{dryRun, "", "limit 999"},
			{dryRun, "only=X-RateLimit-Remaining", "remaining 0"},
			{dryRun, "only=X-RateLimit-Reset", "reset 0"},
			{dryRun, "only=", "limit 10, remaining 9, reset TIME"},
			{dryRun, "status=429", "limit 999"},
			{dryRun, "status=429&only=", ""},
			{enforced, "", "limit 2, remaining 1, reset TIME"},
			{enforced, "status=429", "limit 999"},
			{enforced, "status=429&only=X-RateLimit-Reset", "reset 0"},
		} {
			a := c.send(t, "GET", "/api/items?"+c.query, "", "", "X-Api-Key", newKey(), "X-Sluice-Dry-Run", "1")
			a.received(t)
			if got := limitsIn(a); got != c.want || a.header["X-Sluice-Dry-Run"] != nil {
				t.Errorf("dry run %t, ?%s: got %q, want %q, in %v", c.gateway == dryRun, c.query, got, c.want, a.header)
			}
		}
	}
	inBothVersions(t, programs, func(t *testing.T, p *program) { run(t, p) })
	t.Run("envoy-ratelimit", func(t *testing.T) { run(t, envoy, withRateLimitService(t)...) })
}

// limitsIn lists the values of the three X-RateLimit headers, with TIME for a Unix time.
func limitsIn(a answer) string {
	var all []string
	for _, name := range []string{"limit", "remaining", "reset"} {
		for _, value := range a.header.Values("X-RateLimit-" + name) {
			all = append(all, name+" "+value)
		}
	}
	return regexp.MustCompile(`\d{10}`).ReplaceAllString(strings.Join(all, ", "), "TIME")
}

// proxy_hide_header doesn't apply to FastCGI, so the API's values must not be added a second time.
func TestNginxSendsTheLimitOfAFastCGIAPIOnce(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		_ = fcgi.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-RateLimit-Limit", "999") }))
	}()
	node := startDryRunNode(t)
	s := before(node.Addr(), node.HTTPAddr(), listener.Addr().String())
	s.edits = []edit{inLocation(`location /api/cgi {
		fastcgi_param REQUEST_METHOD GET; fastcgi_param SERVER_PROTOCOL HTTP/1.1; fastcgi_pass 127.0.0.1:9000;
	}`)}
	nginx.start(t, s).send(t, "GET", "/api/cgi", newKey(), "").wants(t, 200, "X-RateLimit-Limit", "999", "X-RateLimit-Remaining", "")
}

// nginx caches a $sent_http variable when it is first read. If the sample read it before adding the
// header, the access log would have no value.
func TestNginxCanLogSluicesLimit(t *testing.T) {
	t.Parallel()
	log := filepath.Join(t.TempDir(), "limits.log")
	t.Cleanup(func() { // after the gateway has ended
		if lines, _ := os.ReadFile(log); !strings.Contains(string(lines), "/api/items 2\n") {
			t.Errorf("the log has %q", lines)
		}
	})
	node := startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	s.edits = []edit{inHTTP("log_format limits '$uri $sent_http_x_ratelimit_limit';"), inLocation("access_log " + log + " limits;")}
	nginx.start(t, s).send(t, "GET", "/api/items", newKey(), "").wants(t, 200)
}

// With the lines that its files show, each gateway logs exactly the requests over the limit. Clients
// neither see the mark nor can forge it.
func TestDryRun(t *testing.T) {
	envoyLog := uncommented("envoy.yaml", dryRunHeading+"this block:")
	nginxLog := filepath.Join(t.TempDir(), "dry-run.log")
	for name, test := range map[string]struct {
		*program
		edits []edit
	}{
		"nginx":           {nginx, []edit{{"# access_log /var/log/nginx/dry-run.log", "access_log " + nginxLog}}},
		"envoy":           {envoy, []edit{envoyLog}},
		"envoy-ratelimit": {envoy, append(withRateLimitService(t), envoyLog, edit{"http.ext_authz:would_deny", "http.ratelimit:would_deny"})},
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
