package route

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// match returns the result of Match for a request such as "GET /a".
func match(t interface{ Fatal(...any) }, table *Table, request string) (*Rule, bool) {
	method, path, _ := strings.Cut(request, " ")
	u, err := url.ParseRequestURI(path)
	if err != nil {
		t.Fatal(err)
	}
	return table.Match(&http.Request{Method: method, URL: u})
}

func TestPlainMethod(t *testing.T) {
	for method, want := range map[string]bool{
		"GET": true, "POST": true, "M-SEARCH": true, "X": true, "get": false, "Post": false, "POSt": false, "CONNECT": false,
	} {
		if got := plainMethod(method); got != want {
			t.Errorf("%s: %v, want %v", method, got, want)
		}
	}
}

func TestPlainSegments(t *testing.T) {
	for path, want := range map[string]bool{
		"/": true, "/a/b/": true, "//a": true, "/a%20b": true, "/a..b/...": true, "/%61": true, "/a%252e": true, "/a,b=1:2": true,
		"/.": false, "/a/..": false, "/../a": false, "/%2e": false, "/.%2E/a": false, "/a%2Fb": false, "/a%5cb": false, `/a\b`: false, "/a%00": false,
		"/a;x=1": true, "/a%3Bx": true,
	} {
		u, err := url.ParseRequestURI(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := plainSegments(u.EscapedPath()); got != want {
			t.Errorf("%s: %v, want %v", path, got, want)
		}
	}
	if plainSegments("") || plainSegments("*") {
		t.Error("what is no path passes")
	}
}

// A request with a path parameter is refused only if the parameter hides its route from upstreams that cut parameters
// off.
func TestPathParameters(t *testing.T) {
	routes, problems := NewTable([]Rule{{Pattern: "POST /templates"}, {Pattern: "/files/"}})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for request, want := range map[string]bool{
		"POST /templates": true, "GET /maps/@1,2;z=3": true, "GET /users;v=1/x": true, "GET /files/a;v=2": true, "GET /templates;x=1": true,
		"GET /files/report%3B2024.pdf": true, "POST /templates%3Bx=1": true,
		"POST /templates;x=1": false, "POST /x/..;/templates": false, "POST /templates;/": false, "GET /files;x/a": false, "GET /a/.;x/b": false,
		"POST /Templates;x=1": false, "POST /templates.json;x=1": true,
	} {
		if _, got := match(t, routes, request); got != want {
			t.Errorf("%s: %v, want %v", request, got, want)
		}
	}
}

func TestMostSpecificRouteCounts(t *testing.T) {
	routes := []Rule{
		{Pattern: "/files/"}, {Pattern: "GET /files/{id}"}, {Pattern: "/files/{id}"}, {Pattern: "GET /files/all"},
	}
	table, bad := NewTable(routes)
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	for request, want := range map[string]string{
		"GET /files/all": "GET /files/all", "HEAD /files/all": "GET /files/all", "POST /files/all": "/files/{id}",
		"GET /files/7": "GET /files/{id}", "GET /files/7/x": "/files/", "GET /files/": "/files/", "GET /files": "/files/",
		"GET //files//all": "GET /files/all", "GET /files/al%6c": "GET /files/all", "GET /x": "", "GET /": "",
	} {
		if got, _ := match(t, table, request); got.Pattern != want {
			t.Errorf("%s: route %q, want %q", request, got.Pattern, want)
		}
	}
}
