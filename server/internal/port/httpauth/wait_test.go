package httpauth_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/peer"
)

// frozen is a cluster in which another node holds all keys and never answers.
var frozen = elsewhere(func(ctx context.Context) peer.Answer {
	<-ctx.Done()
	return peer.Answer{Undecided: true}
})

// The query's wait limits the time for a decision, so that the gateway does not give up first. An invalid wait changes
// nothing, and the request does not fail.
func TestTheGatewaySaysHowLongItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := new(logText)
		handler := frozen.server(t, log).Handler()
		ask := func(query string) (status int, took time.Duration) {
			w, begun := httptest.NewRecorder(), time.Now()
			req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/auth"+query, nil)
			req.Header.Set("X-Api-Key", key)
			handler.ServeHTTP(w, req)
			if w.Header().Get("Retry-After") == "" {
				t.Errorf("%q: there is no Retry-After", query)
			}
			return w.Code, time.Since(begun)
		}
		for query, want := range map[string]time.Duration{
			"": time.Second, "?wait=300ms": 300 * time.Millisecond, "?wait=10ms&deny_status=403": 10 * time.Millisecond,
			"?lease=1&wait=0.5s": 500 * time.Millisecond, "?wait=1s": time.Second,
		} {
			if status, took := ask(query); status != 503 || took != want {
				t.Errorf("%q: %d after %v, want 503 after %v", query, status, took, want)
			}
		}
		if log.String() != "" {
			t.Errorf("the log has: %s", log)
		}
		for _, query := range []string{"?wait=300", "?wait=0", "?wait=9ms", "?wait=2s", "?wait=-1s", "?wait=soon"} {
			if status, took := ask(query); status != 503 || took != time.Second {
				t.Errorf("%q: %d after %v, want 503 after 1s", query, status, took)
			}
		}
		if lines := strings.Count(log.String(), "\n"); lines != 1 || !strings.Contains(log.String(), "10ms to 1s") {
			t.Errorf("the log has %d lines: %s", lines, log)
		}
	})
}

// A parameter that does not count may be the one that was to make a request take a slot, so the log has a warning, without the query.
func TestQueriesOfWhichAPartDoesNotCount(t *testing.T) {
	for query, strange := range map[string]bool{
		"?lease=1&ttl=5s": false, "?deny_status=403&wait=250ms": false, "?": false,
		"?lease=1;ttl=5s": true, "?leases=1": true, "?lease=1&key=secret": true, "?wait=%zz": true,
	} {
		log := new(logText)
		handler := frozen.server(t, log).Handler()
		for range 2 {
			handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/auth"+query, nil))
		}
		warned := strings.Count(log.String(), "the valid parameters are deny_status, wait, lease, ttl, scoped, address, separated by &")
		if warned == 1 != strange || warned > 1 || strings.Contains(log.String(), "secret") {
			t.Errorf("%s: the log has %q", query, log)
		}
	}
}
