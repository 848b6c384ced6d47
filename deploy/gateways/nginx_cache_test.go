//go:build gateways

package gateways_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/fcgi"
	"strings"
	"testing"
)

// A cachingSite is an nginx configuration with a cache. Each field is the text of one block.
type cachingSite struct{ http, server, location string }

const (
	useCache      = "proxy_buffering on; proxy_cache c;"
	skipSessions  = "proxy_no_cache $cookie_session; proxy_cache_bypass $cookie_session;"
	singleInclude = "include sluice-server.conf;"
	siteInclude   = "include sluice-site.conf;"
	limitInclude  = "include sluice-limit.conf;"
)

// nginx's cache never has a response to a key, and the site's own conditions hold wherever they are.
func TestNginxOwnCache(t *testing.T) {
	t.Parallel()
	const optIn, locationInclude = "set $sluice_cache on;", "include sluice-location.conf;"
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		for name, c := range map[string]struct {
			cachingSite
			cachesAddresses bool
		}{
			"snippets, conditions in http":     {cachingSite{skipSessions, siteInclude, limitInclude}, false},
			"snippets, conditions in server":   {cachingSite{"", siteInclude + skipSessions, limitInclude}, false},
			"snippets, with $sluice_cache":     {cachingSite{skipSessions, siteInclude + optIn, limitInclude + skipSessions}, true},
			"single include":                   {cachingSite{skipSessions, singleInclude, ""}, true},
			"single include and location file": {cachingSite{"", singleInclude + skipSessions, locationInclude}, false},
		} {
			t.Run(name, func(t *testing.T) {
				g := c.start(t, p, "proxy")
				g.keepsKeysOutOfCache(t, c.cachesAddresses)
				g.keepsSessionsOutOfCache(t)
			})
		}
	})
}

func TestNginxOwnCacheForOtherProtocols(t *testing.T) {
	t.Parallel()
	inBothVersions(t, []*program{nginx}, func(t *testing.T, p *program) {
		for _, module := range []string{"fastcgi", "uwsgi", "scgi"} {
			t.Run(module, func(t *testing.T) {
				cachingSite{skipSessions, singleInclude, ""}.start(t, p, module).keepsKeysOutOfCache(t, true)
				cachingSite{"", siteInclude + skipSessions, limitInclude}.start(t, p, module).keepsKeysOutOfCache(t, false)
			})
		}
	})
}

// The location of nginx.conf stays safe when conditions of the site's own are added to it.
func TestNginxOwnCacheInTheCompleteSample(t *testing.T) {
	t.Parallel()
	node := startNode(t)
	s := before(node.Addr(), node.HTTPAddr(), startCounter(t, "proxy"))
	s.edits = []edit{
		inHTTP("proxy_cache_path " + t.TempDir() + " keys_zone=c:64k use_temp_path=off;"),
		inLocation(useCache + skipSessions),
	}
	if nginx.start(t, s).repeats(t, "/api/items", withKey(), withKey()) {
		t.Error("one key got the response to another")
	}
}

// The site's cached auth_request reads Sluice's conditions before the request has been counted.
func TestNginxOwnCacheForAuthentication(t *testing.T) {
	t.Parallel()
	g := cachingSite{server: siteInclude + `
		location = /session { ` + useCache + ` proxy_pass http://127.0.0.1:9000; }
		location /staff/ { auth_request /session; try_files /none /api/staff; }`, location: limitInclude,
	}.start(t, nginx, "proxy")
	g.send(t, "GET", "/staff/", newKey(), "").lists(t, "Cache-Control", "private")
}

// start runs the site with an API that speaks the protocol of an nginx module. All locations have the
// same cache, whose key is only the query.
func (s cachingSite) start(t *testing.T, p *program, module string) *gateway {
	t.Helper()
	api := "127.0.0.1:9000"
	if module == "proxy" {
		api = "http://" + api
	}
	pass := useCache + " proxy_pass " + api + ";"
	conf := `events {}
		http {
		  access_log off;
		  proxy_cache_path ` + t.TempDir() + ` keys_zone=c:64k use_temp_path=off;
		  proxy_cache_key "query $args";
		  fastcgi_param REQUEST_METHOD GET; fastcgi_param SERVER_PROTOCOL HTTP/1.1;
		  ` + s.http + `
		  include sluice-http.conf;
		  include sluice-headers.conf;
		  upstream limiter { server 127.0.0.1:7080; }
		  server {
		    listen 127.0.0.1:8080;
		    ` + s.server + `
		    if ($arg_by = address) { set $sluice_key "ip:$remote_addr"; }
		    set_real_ip_from 127.0.0.0/8;
		    location /api/ { ` + s.location + ` auth_request /_limit; ` + pass + ` }
		    location /front/ { ` + s.location + ` auth_request /_limit; try_files /none /public/?$args; }
		    location /public/ { ` + pass + ` }
		  }
		}`
	site, node := *p, startNode(t)
	site.texts = p.read(t)
	site.texts["nginx.conf"] = strings.NewReplacer(" proxy_", " "+module+"_", ";proxy_", ";"+module+"_").Replace(conf)
	return site.start(t, before(node.Addr(), node.HTTPAddr(), startCounter(t, module)))
}

func (g *gateway) keepsKeysOutOfCache(t *testing.T, cachesAddresses bool) {
	t.Helper()
	if g.repeats(t, "/api/?keys", withKey(), withKey()) {
		t.Error("one key got the response to another")
	}
	if g.body(t, "/api/?stored", withKey()) == g.body(t, "/public/?stored", nil) {
		t.Error("the cache stored the response to a key")
	}
	if g.body(t, "/public/?served", nil) == g.body(t, "/api/?served", withKey()) {
		t.Error("the cache served a request with a key")
	}
	if !g.repeats(t, "/public/?public", nil, nil) {
		t.Error("a location without limits isn't cached")
	}
	if got := g.repeats(t, "/api/?by=address", nil, nil); got != cachesAddresses {
		t.Errorf("a request that is counted by address is cached: %t, want %t", got, cachesAddresses)
	}
	// In these sites, the location without limits inherits the conditions of the http block.
	if cachesAddresses && g.repeats(t, "/front/?redirected", withKey(), withKey()) {
		t.Error("after an internal redirect, one key got the response to another")
	}
}

func (g *gateway) keepsSessionsOutOfCache(t *testing.T) {
	t.Helper()
	for i, path := range []string{"/public/?session", "/api/?by=address&session"} {
		anonymous := []string{"X-Real-IP", fmt.Sprint("192.0.2.", i)}
		session := []string{"X-Real-IP", fmt.Sprint("198.51.100.", i), "Cookie", "session=bob"}
		if g.repeats(t, path, session, anonymous) || g.repeats(t, path, anonymous, session) {
			t.Errorf("%s ignores the site's own conditions", path)
		}
	}
}

func withKey() []string { return []string{"X-Api-Key", newKey()} }

// repeats reports whether two requests, with the given headers, get the same response.
func (g *gateway) repeats(t *testing.T, path string, first, second []string) bool {
	t.Helper()
	return g.body(t, path, first) == g.body(t, path, second)
}

func (g *gateway) body(t *testing.T, path string, headers []string) string {
	t.Helper()
	a := g.send(t, "GET", path, "", "", headers...)
	a.wants(t, 200)
	return a.body
}

// startCounter starts an API for an nginx module. Every response is cacheable, and has a new body.
func startCounter(t *testing.T, module string) (address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	if module == "fastcgi" {
		go func() {
			_ = fcgi.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Cache-Control", "max-age=60")
				fmt.Fprint(w, newKey())
			}))
		}()
		return listener.Addr().String()
	}
	go func() { // the other modules all accept an HTTP response
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 1))
			body := newKey()
			fmt.Fprintf(conn, "HTTP/1.0 200 OK\r\nCache-Control: max-age=60\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	return listener.Addr().String()
}
