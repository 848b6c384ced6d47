//go:build gateways

package gateways_test

import "testing"

// nginx runs auth_request again after each internal redirect. The first decision must hold, whatever it was.
func TestNginxInternalRedirects(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{p.failOpen, inServer(`
			location /twice/ { auth_request /_limit; try_files $uri /once/; }
			location /once/ { auth_request /_limit; try_files $uri /api/items; }
			location /job/ { auth_request /_limit/run; try_files $uri /api/items; }
			location /fallback/ { auth_request /_limit; set $sluice_fail closed; error_page 403 500 = /api/items; }`)}
		g, key := p.start(t, s), newKey()
		for _, remaining := range []string{"1", "0"} {
			g.send(t, "GET", "/twice/", key, "", "X-Request-Id", "client-7").wants(t, 200, "X-RateLimit-Remaining", remaining, "X-Request-Id", "client-7")
		}
		g.send(t, "GET", "/twice/", key, "").says(t, 429, limited)
		g.send(t, "GET", "/fallback/", key, "").wants(t, 403)
		if g.send(t, "GET", "/job/", newKey(), "").received(t).Header.Get("X-RateLimit-Lease") == "" {
			t.Error("the API got no lease")
		}

		if err := node.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		g.send(t, "GET", "/twice/", key, "").wants(t, 200)
		g.send(t, "GET", "/fallback/", key, "").wants(t, 500)
	})
}

func TestNginxKeepsAMetersHeaderAfterARedirect(t *testing.T) {
	t.Parallel()
	s, node := newSite(t), startNode(t, withToken(t))
	s.Sample = true
	nodes := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	nodes.edits = []edit{{
		"# auth_request_set $search", "auth_request_set $search", "# add_header X-", "add_header X-",
		"location /v1/ {", `location /v1/ { set $sluice_cost "1;search=1"; set $sluice_token ` + routeToken + `;
			auth_request_set $search_left $search_left$upstream_http_x_ratelimit_remaining_search;`,
	}}
	s.servedBy(t, *nginx).start(t, nodes).send(t, "GET", "/v1/items", newKey(), "").wants(t, 200, "X-RateLimit-Remaining-Search", "0")
}

// A request that is within its limit must still pass the site's own auth_request, or its "satisfy any".
func TestNginxKeepsOwnAuthentication(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		s, node := newSite(t), startNode(t)
		s.Sample = true
		nodes := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		nodes.edits = []edit{{"location /api/ {", nginxExample(t, "Keep your own authentication") + `
			satisfy any; allow 192.0.2.0/24; deny all;
			auth_request /session; auth_request_set $user $cookie_session;
			location = /session { if ($cookie_session) { return 204; } return 401; }
			location /in-one-step/ {`, "snippets/", ""}, withoutGuard()}
		g, key := s.servedBy(t, *p).start(t, nodes), newKey()
		g.send(t, "GET", "/in-one-step/", key, "").wants(t, 403)
		g.send(t, "GET", "/api/items", key, "").wants(t, 401)
		for _, status := range []int{200, 200, 429} {
			a := g.send(t, "POST", "/api/items", key, "some body", "Cookie", "session=bob", "Remote-User", "alice")
			if a.wants(t, status); a.fromAPI() && a.received(t).Header.Get("Remote-User") != "bob" {
				t.Errorf("the API got %v", a.received(t).Header)
			}
		}
	})
}
