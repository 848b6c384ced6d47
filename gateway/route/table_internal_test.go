package route

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/overten/sluice/gateway/internal/override"
)

// match returns the result of Match for a request such as "GET /a".
func match(t interface{ Fatal(...any) }, table *Table, request string) (*Rule, bool) {
	method, path, _ := strings.Cut(request, " ")
	u, err := url.ParseRequestURI(path)
	if err != nil {
		t.Fatal(err)
	}
	return table.Match(&http.Request{Method: method, URL: u}, override.Methods{})
}

func TestOnlyMalformedRequestsAreRejectedWithoutRoutes(t *testing.T) {
	table, _ := NewTable(nil)
	for want, requests := range map[bool][]string{
		true: {
			"GET /", "M-SEARCH /a/b/", "X //a", "GET /a%20b", "GET /a..b/...", "GET /a%252e", "GET /a,b=1:2", "GET /a;x=1", "GET /a%3Bx",
			"GET /.", "GET /a/..", "GET /%2e", "GET /a%2Fb", "GET /a%5cb", `GET /a\b`, "GET /a/b/../../c",
		},
		false: {
			"get /", "Post /", "CONNECT /", "OPTIONS *", "GET /a%00",
			"GET /../a", "GET /.%2E/a", "GET /..%2Fa", "GET /a/..;/../b", "GET /a//../../b", `GET /..\a`,
			"GET " + strings.Repeat("//a", 100), "GET /a%2Fb;c%5C/%2e/" + strings.Repeat("x", 60_000),
		},
	} {
		for _, request := range requests {
			if _, ok := match(t, table, request); ok != want {
				t.Errorf("%.40s: %t, want %t", request, ok, want)
			}
		}
	}
}

func TestEachReadingOfAPathCounts(t *testing.T) {
	table, problems := NewTable([]Rule{
		{Pattern: "POST /templates", Cost: 5}, {Pattern: "/files/", Cost: 2}, {Pattern: "/papers/", Public: true},
		{Pattern: "/doi/{id}", Public: true},
	})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	for want, requests := range map[*Rule][]string{
		{Public: true}: {"GET /papers/10.1000%2F182", "GET /papers/a;v=2", "GET /papers/a/../b", "GET /doi/a;b"},
		{}: {
			"GET /maps/@1,2;z=3", "GET /templates;x=1", "POST /templates%3Bx=1", "GET /packages/@acme%2Fwidgets",
			"GET /papers%2F1", "GET /doi/a%2Fb", "GET /papers/..%2Fx", "GET /papers;x/a",
		},
		{Cost: 2}: {"GET /files;x/a", "GET /files%2Fa", "GET /files%5ca", "GET /papers/%2e%2e/files/", "GET /files/../x", "GET /x/y//../../files/"},
		{Cost: 5}: {
			"POST /templates;x=1", "POST /x/..;/templates", "POST /templates;/", "POST /Templates;x=1", "POST /templates.json;x=1",
			"POST /files/..%2Ftemplates", "POST /%2Fhost/templates",
		},
	} {
		for _, request := range requests {
			if got, ok := match(t, table, request); !ok || got.Cost != want.Cost || got.Public != want.Public {
				t.Errorf("%s: %+v, %t", request, got, ok)
			}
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
