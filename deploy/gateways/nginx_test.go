//go:build gateways

package gateways_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var nginx = &program{
	name: "nginx",
	files: []string{
		"nginx.conf", "sluice-http.conf", "sluice-server.conf", "sluice-location.conf",
		"sluice-site.conf", "sluice-limit.conf", "sluice-headers.conf",
		"sluice-allowance.conf", "sluice-tls.conf", "sluice-meters.conf", "sluice-guard.conf",
	},
	command: func(path, folder string) *exec.Cmd {
		global := "daemon off; pid " + filepath.Join(folder, "pid") + ";"
		if os.Geteuid() == 0 {
			global += "user root;" // the default user may have no access to the test's folders
		}
		return exec.Command(path, "-c", filepath.Join(folder, "nginx.conf"), "-e", "stderr", "-g", global)
	},
	failOpen:       edit{"# set $sluice_fail open;", "set $sluice_fail open;"},
	tls:            edit{"# set $sluice_scheme", "set $sluice_scheme", "# proxy_ssl_", "proxy_ssl_"},
	sixAtOnce:      edit{"max_conns=250", "max_conns=1"},
	token:          edit{"# set $sluice_token", "set $sluice_token"},
	byRoute:        edit{"# set $sluice_t", "set $sluice_t", "# if ($", "if ($"},
	smallAllowance: edit{"rate=10r/s", "rate=2r/s", "burst=20 ", "burst=5 ", "rate=1000r/s", "rate=4r/s", "burst=1000 ", "burst=30 "},
	cannot: map[string]string{
		"a rejection ends a failover": "only proxy_next_upstream avoids the nodes that a request has tried, and it can't read headers",
	},
}

// nginxExample returns the first lines for nginx below a heading of docs/gateways/nginx.md.
func nginxExample(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/gateways/nginx.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "# "+heading+"\n")
	_, block, _ := strings.Cut(section, "```nginx\n")
	lines, _, found := strings.Cut(block, "```")
	if !found {
		t.Fatalf("nginx.md has no lines to copy below %q", heading)
	}
	return lines
}

// The lines of docs/gateways/nginx.md have one route count addresses, and leave all others as they are. $sluice_scope counts each key by itself.
func TestNginxCountsAddressesAndEndpoints(t *testing.T) {
	t.Parallel()
	node := startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
	const scoped = "location /api/search { set $sluice_scope search; auth_request /_limit; proxy_pass http://app; }\n"
	s.edits = []edit{inServer(nginxExample(t, "Count by IP address or customer ID") + scoped)}
	g := nginx.start(t, s)
	key := newKey()
	for _, c := range []struct {
		path, key string
		headers   []string
		status    int
		remaining string
	}{
		{"/api/items", key, nil, 200, "1"},
		{"/api/search", key, nil, 200, "1"}, // a count of its own
		{"/api/search", "", []string{"X-Api-Key", key}, 200, "0"},
		{"/api/search", key, nil, 429, "0"},
		{"/api/search", newKey(), nil, 200, "1"},
		{"/api/search", newKey(), []string{"X-Api-Key", key}, 401, ""}, // the API might take either
		{"/api/search", "", nil, 401, ""},
		{"/api/search", key, []string{"X-Api-Key", key}, 429, "0"}, // no spelling falls back to the key's other count
		{"/api/search", "", []string{"Authorization", "bearer\t" + key}, 429, "0"},
		{"/api/search", "", []string{"Authorization", "Basic abc", "X-Api-Key", key}, 429, "0"},
		{"/api/search", "schlüssel", nil, 200, "1"},
		{"/api/items", "schlüssel", nil, 200, "1"},
		{"/api/search", suspended, nil, 403, ""}, // the policy still applies
		{"/api/search", large, nil, 200, "99"},
		{"/api/items", large, nil, 200, "99"},
		{"/api/items", key, nil, 200, "0"},
		{"/api/login", "", nil, 200, "1"}, // by address: whatever the key
		{"/api/login", newKey(), nil, 200, "0"},
		{"/api/login", newKey(), nil, 429, "0"},
		{"/api/Login.json", newKey(), nil, 429, "0"},
	} {
		a := g.send(t, "GET", c.path, c.key, "", c.headers...)
		if c.remaining == "" {
			a.wants(t, c.status)
		} else {
			a.wants(t, c.status, "X-RateLimit-Remaining", c.remaining)
		}
	}
}

// No key that a client sends is counted as an address or a customer ID, and an IPv6 network has one count.
func TestNginxKeepsClientsFromOtherCounts(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		node := startNode(t)
		s := before(node.Addr(), node.HTTPAddr(), startAPI(t).at)
		s.edits = []edit{inServer(nginxExample(t, "Count by IP address or customer ID") + `
			set_real_ip_from 127.0.0.0/8;
			if ($uri = /api/search) { set $sluice_scope search; }
			if ($uri = /api/query) { set $sluice_key $arg_key; }
			if ($uri = /api/verified) { set $sluice_key "customer:$http_x_customer_id"; }`)}
		g := p.start(t, s)
		for _, key := range []string{"ip:203.0.113.7", "ip:127.0.0.1", "customer:17"} {
			for _, path := range []string{"/api/items", "/api/search"} {
				g.send(t, "GET", path, key, "").says(t, 401, noSuchKey)
				g.send(t, "GET", path, "", "", "X-Api-Key", key).says(t, 401, noSuchKey)
				g.send(t, "GET", path, strings.Repeat("eyJ.", 100), "", "X-Api-Key", key).says(t, 401, noSuchKey)
			}
		}
		g.send(t, "GET", "/api/query?key=ip:203.0.113.7", "", "").says(t, 401, noSuchKey)

		verified := g.send(t, "GET", "/api/verified?cacheable", "", "", "X-Customer-Id", "17")
		verified.wants(t, 200, "X-RateLimit-Remaining", "1")
		verified.isPrivate(t)
		for _, c := range []struct{ address, remaining string }{
			{"203.0.113.7", "1"}, {"203.0.113.8", "1"}, {"2001:db8::1", "1"}, {"2001:db8::2", "0"}, {"2001:db8:0:1::1", "1"},
		} {
			g.send(t, "GET", "/api/login?cacheable", "ip:203.0.113.8", "", "X-Real-IP", c.address).
				wants(t, 200, "X-RateLimit-Remaining", c.remaining, "Cache-Control", "public, max-age=60", "CDN-Cache-Control", "max-age=60")
		}
	})
}

// debianLayout has what Debian's nginx.conf has around the files of a site.
const debianLayout = `events {}
http {
  types { text/html html; }
  default_type application/octet-stream;
  access_log off;
  gzip on;
  include conf.d/*.conf;
  include sites-enabled/*;
}`

// The example of docs/gateways/nginx.md works in Debian's folders, beside a second server with other settings.
func TestNginxInDebiansLayout(t *testing.T) {
	t.Parallel()
	shipped := nginx.read(t)
	second := freeAddress(t)
	debian := *nginx
	debian.texts = map[string]string{
		"nginx.conf":                   debianLayout,
		"conf.d/sluice-allowance.conf": shipped["sluice-allowance.conf"],
		"conf.d/sluice-http.conf":      shipped["sluice-http.conf"],
		"snippets/sluice-server.conf":  shipped["sluice-server.conf"],
		"conf.d/sluice-headers.conf":   shipped["sluice-headers.conf"],
		"snippets/sluice-site.conf":    shipped["sluice-site.conf"],
		"snippets/sluice-limit.conf":   shipped["sluice-limit.conf"],
		"sites-enabled/api":            nginxExample(t, "Add Sluice to your nginx configuration"),
		"sites-enabled/shop": `server {
  listen localhost:` + second[len("127.0.0.1:"):] + `;
  include snippets/sluice-server.conf;
  client_max_body_size 1;
  set $sluice_token ` + routeToken + `;
  set $sluice_tier enterprise;
  set $sluice_cost 2;
  set $sluice_origins "https://a.example https://b.example";
  auth_request /_limit;
  location /private/ { deny all; }
  location /reports/ { set $sluice_cost 5; client_max_body_size 1m; proxy_pass http://127.0.0.1:9000; }
  location /open/ { set $sluice_fail open; client_max_body_size 1m; proxy_pass http://127.0.0.1:9000; }
  location ~ (limit|items)$ { proxy_pass http://127.0.0.1:9000; }
}`,
	}
	edit{"server_name api.example;", "server_name api.example; set $sluice_token " + routeToken + ";"}.apply(t, debian.texts)
	node := startNode(t, withToken(t))
	var api *gateway
	t.Cleanup(func() { // once nginx has ended
		if api != nil && strings.Contains(api.log.String(), "[warn]") {
			t.Errorf("nginx warns: %s", api.log)
		}
	})
	api = debian.start(t, before(node.Addr(), node.HTTPAddr(), startAPI(t).at))
	shop := &gateway{program: &debian, url: "http://" + second}

	key := newKey()
	api.countPassed(t, "/api/items", key)
	api.send(t, "GET", "/api/page.html", key, "").says(t, 429, limited, "Content-Type", "application/json")
	key = newKey()
	shop.send(t, "GET", "/items", key, "").wants(t, 200, "X-RateLimit-Remaining", "98")
	shop.send(t, "POST", "/reports/", key, "a body").wants(t, 200, "X-RateLimit-Remaining", "93")
	shop.send(t, "GET", "/private/", key, "").wants(t, 403)
	for origin, allowed := range map[string]string{
		"https://a.example": "https://a.example", "https://b.example": "https://b.example", "https://a.exam": "", "https://c.example": "",
	} {
		shop.send(t, "GET", "/items", key, "", "Origin", origin).wants(t, 200, "Access-Control-Allow-Origin", allowed)
	}

	if err := node.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	failsClosed(t, api)
	shop.send(t, "GET", "/items", key, "").wants(t, 503)
	opened := newTally(shop)
	opened.path = "/open/"
	for range 3 * keyAllowance.burst {
		opened.request(t, "GET", "X-Api-Key", key)
	}
	opened.wantsAtLeast(t, keyAllowance.burst)
	opened.wantsWithin(t, keyAllowance)
}

// Users who have merged the nginx.conf of a release into their own need not change it.
func TestReleasedNginxConf(t *testing.T) {
	t.Parallel()
	for _, commit := range releases {
		t.Run(commit, func(t *testing.T) { upgradedNginx(t, commit).runCases(t) })
	}
}

// upgradedNginx returns nginx with the operator's files of a release, and today's
// sluice-http.conf and sluice-server.conf.
func upgradedNginx(t *testing.T, commit string) *program {
	t.Helper()
	released := *nginx
	released.failOpen = nil // the nginx.conf of those releases has the line
	released.texts = map[string]string{}
	for _, name := range nginx.files {
		if text, err := exec.Command("git", "show", commit+":./"+name).Output(); err == nil {
			released.texts[name] = string(text)
		} else if name == "nginx.conf" {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"sluice-http.conf", "sluice-server.conf"} {
		released.texts[name] = nginx.read(t)[name]
	}
	return &released
}
