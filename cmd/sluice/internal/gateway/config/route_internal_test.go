package config

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestASlashAtTheEndDoesNotEscapeUsage(t *testing.T) {
	table, _ := NewRouteTable([]Route{{Pattern: "/"}, {Pattern: "/v1/"}, {Pattern: "POST /v1/chat", Usage: "tokens"}})
	for path, want := range map[string]string{"/v1/chat/": "POST /v1/chat", "/v1/chat//": "POST /v1/chat", "/": "/", "/v1/": "/v1/", "/v1/other/": "/v1/"} {
		if got := table.Match(httptest.NewRequest("POST", path, nil)).Pattern; got != want {
			t.Errorf("%s has the route %q, want %q", path, got, want)
		}
	}
}

func TestUnambiguous(t *testing.T) {
	for path, want := range map[string]bool{
		"/": true, "/a/b/": true, "//a": true, "/a%20b": true, "/a..b/...": true, "/%61": true, "/a%252e": true, "/a,b=1:2": true,
		"/.": false, "/a/..": false, "/../a": false, "/%2e": false, "/.%2E/a": false, "/a%2Fb": false, "/a%5cb": false, `/a\b`: false, "/a%00": false,
		"/a;x=1": true, "/a%3Bx": true,
	} {
		u, err := url.ParseRequestURI(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := Unambiguous(u); got != want {
			t.Errorf("%s: %v, want %v", path, got, want)
		}
	}
	if Unambiguous(&url.URL{}) || Unambiguous(&url.URL{Path: "*"}) {
		t.Error("what is no path passes")
	}
}

// A request with a path parameter is refused only if the parameter hides its route from upstreams that cut parameters
// off.
func TestAlike(t *testing.T) {
	routes, problems := NewRouteTable([]Route{{Pattern: "POST /templates"}, {Pattern: "/files/"}})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for request, want := range map[string]bool{
		"POST /templates": true, "GET /maps/@1,2;z=3": true, "GET /users;v=1/x": true, "GET /files/a;v=2": true, "GET /templates;x=1": true,
		"GET /files/report%3B2024.pdf": true, "POST /templates%3Bx=1": true,
		"POST /templates;x=1": false, "POST /x/..;/templates": false, "POST /templates;/": false, "GET /files;x/a": false, "GET /a/.;x/b": false,
	} {
		method, path, _ := strings.Cut(request, " ")
		u, err := url.ParseRequestURI(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := routes.Alike(&http.Request{Method: method, URL: u}); got != want {
			t.Errorf("%s: %v, want %v", request, got, want)
		}
	}
}

func TestMostSpecificRouteCounts(t *testing.T) {
	routes := []Route{
		{Pattern: "/files/"}, {Pattern: "GET /files/{id}"}, {Pattern: "/files/{id}"}, {Pattern: "GET /files/all"},
	}
	table, bad := NewRouteTable(routes)
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	for request, want := range map[string]string{
		"GET /files/all": "GET /files/all", "HEAD /files/all": "GET /files/all", "POST /files/all": "/files/{id}",
		"GET /files/7": "GET /files/{id}", "GET /files/7/": "/files/", "GET /files/": "/files/", "GET /files": "/files/",
		"GET //files//all": "GET /files/all", "GET /files/al%6c": "GET /files/all", "GET /x": "", "GET /": "",
	} {
		method, path, _ := strings.Cut(request, " ")
		u, err := url.ParseRequestURI(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := table.Match(&http.Request{Method: method, URL: u}).Pattern; got != want {
			t.Errorf("%s: route %q, want %q", request, got, want)
		}
	}
}
