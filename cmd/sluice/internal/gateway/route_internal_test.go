package gateway

import (
	"net/http/httptest"
	"testing"
)

func TestASlashAtTheEndDoesNotEscapeUsage(t *testing.T) {
	table, _ := newRouteTable([]Route{{Pattern: "/"}, {Pattern: "/v1/"}, {Pattern: "POST /v1/chat", Usage: "tokens"}})
	for path, want := range map[string]string{"/v1/chat/": "POST /v1/chat", "/v1/chat//": "POST /v1/chat", "/": "/", "/v1/": "/v1/", "/v1/other/": "/v1/"} {
		if got := table.match(httptest.NewRequest("POST", path, nil)).Pattern; got != want {
			t.Errorf("%s has the route %q, want %q", path, got, want)
		}
	}
}
