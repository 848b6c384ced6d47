//go:build gateways

package gateways_test

import (
	"strings"
	"testing"
)

// withoutGuard is the edit of a user who has deleted sluice-guard.conf.
func withoutGuard() edit { return edit{"this file.\nauth_request off;", "this file."} }

// officeOrPassword admits a network that the test isn't in, or sitePassword.
func officeOrPassword(s site) string {
	return "satisfy any; allow 192.0.2.0/24; deny all; auth_basic staff; auth_basic_user_file " + s.Root + "/passwords;"
}

// nginx -t rejects a configuration in which the limit would replace the site's own access rules.
func TestNginxRejectsConflictingAccessRules(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		s := newSite(t)
		s.Sample = true
		existing := s.servedBy(t, *p)
		const own = "auth_request /session;"
		for name, c := range map[string]struct {
			files     *program
			change    edit
			directive string
		}{
			"single include, auth_request in http":     {p, inHTTP(own), "auth_request"},
			"single include, auth_request in server":   {p, inServer(own), "auth_request"},
			"single include, auth_request in location": {p, inLocation(own), "auth_request"},
			"single include, satisfy in server":        {p, inServer("satisfy any;"), "satisfy"},
			"single include, satisfy in location":      {p, inLocation("satisfy any;"), "satisfy"},
			"site, auth_request in http":               {existing, inHTTP(own), "auth_request"},
			"site, auth_request in server":             {existing, edit{"rewrite ^/old$", own + "rewrite ^/old$"}, "auth_request"},
			"site, satisfy in location":                {existing, edit{"location /api/ {", "location /api/ { satisfy any;"}, "satisfy"},
		} {
			folder, addresses := t.TempDir(), before(freeAddress(t), freeAddress(t), freeAddress(t))
			addresses.listener, addresses.edits = freeAddress(t), []edit{c.change}
			c.files.write(t, folder, addresses)
			check := p.command(p.path, folder)
			check.Args = append(check.Args, "-t")
			out, err := check.CombinedOutput()
			if err == nil || !strings.Contains(string(out), `"`+c.directive+`" directive is duplicate`) {
				t.Errorf("%s: nginx -t ended with %v: %s", name, err, out)
			}
		}
	})
}

// An API key doesn't stand in for the password of an inherited "satisfy any".
func TestNginxInheritsNoSatisfyAny(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{inHTTP(officeOrPassword(newSite(t))), inServer("location /bare/ { auth_request /_limit; proxy_pass http://app; }")}
		g := p.start(t, s)
		for _, path := range []string{"/api/items", "/bare/"} {
			g.send(t, "GET", path, "", "", "X-Api-Key", newKey()).wants(t, 403)
			g.send(t, "OPTIONS", path, "", "", "Access-Control-Request-Method", "GET").wants(t, 403)
		}
	})
}

// In two steps, the office needs no password, others need one, and both are limited.
func TestNginxKeepsSatisfyAnyInTwoSteps(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{
			inHTTP(officeOrPassword(newSite(t)) + "set_real_ip_from 127.0.0.0/8;"),
			{"location /api/ {\n", "location /unused/ {\n"},
			inServer(nginxExample(t, "Keep your own authentication") + `set $user "";`),
			{"# Your own access rules go here, or are inherited.", "satisfy any;", "snippets/", ""},
		}
		g := p.start(t, s)
		g.send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey()).wants(t, 401)
		g.countPassed(t, "/api/items", "", "X-Api-Key", newKey(), "X-Real-IP", "192.0.2.7")
		g.countPassed(t, "/api/items", "", "X-Api-Key", newKey(), "Authorization", sitePassword)
	})
}

// The simple setup changes none of the site's access rules, and keeps the headers that it sets.
func TestNginxInTheSimpleSetup(t *testing.T) {
	t.Parallel()
	p := *nginx
	p.sluice = sluiceBinary(t)
	p.texts = map[string]string{"nginx.conf": `events {}
		http {
		  access_log off;
		  ` + officeOrPassword(newSite(t)) + `
		  server {
		    listen 127.0.0.1:8080;
		    proxy_set_header Remote-User $remote_user;
		    ` + nginxExample(t, "The simple setup") + `
		  }
		}`}
	node := startNode(t)
	g, key := p.start(t, before(node.Addr(), node.HTTPAddr(), startAPI(t).at)), newKey()
	g.send(t, "GET", "/api/items", key, "").wants(t, 401)
	for _, status := range []int{200, 200, 429} {
		a := g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key, "Authorization", sitePassword,
			"Remote-User", "alice", "X-Forwarded-For", "203.0.113.7")
		if a.wants(t, status); !a.fromAPI() {
			continue
		}
		if h := a.received(t).Header; h.Get("Remote-User") != "admin" || h.Get("X-Forwarded-For") != "127.0.0.1, 127.0.0.1" {
			t.Errorf("the API got %v", h)
		}
	}
}
