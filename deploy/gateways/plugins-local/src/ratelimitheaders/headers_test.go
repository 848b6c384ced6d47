package ratelimitheaders_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/overten/sluice/deploy/gateways/plugins-local/src/ratelimitheaders"
)

// The API's own are removed behind the plugin, as Traefik's headers middleware does it.
func TestTheClientGetsTheNodesHeaders(t *testing.T) {
	api := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-RateLimit-Limit", "999")
		w.Header().Del("X-RateLimit-Limit")
		w.WriteHeader(http.StatusNotFound)
	})
	handler, err := ratelimitheaders.New(t.Context(), api, ratelimitheaders.CreateConfig(), "limits")
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Header.Set("X-RateLimit-Limit", "2")
	r.Header.Set("RateLimit", `"60s";a=1;w=60`)
	r.Header.Set("Authorization", "Bearer secret")
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	if got, want := fmt.Sprint(w.Header()), `map[Cache-Control:[private] Vary:[Authorization, X-Api-Key] ratelimit:["60s";a=1;w=60] x-ratelimit-limit:[2]]`; w.Code != 404 || got != want {
		t.Errorf("got %d %s, want %s", w.Code, got, want)
	}
}
