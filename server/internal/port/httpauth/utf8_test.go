package httpauth_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// Text that is not UTF-8 was once refused without being counted or logged, as it is over gRPC.
func TestTextThatIsNoUTF8IsCountedAndLogged(t *testing.T) {
	log := new(testlog.Log)
	s := newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster { return alone })
	s.Decider.Log = log.Logger(slog.LevelDebug)
	var err error
	if s.Tokens, err = secure.Open(secure.Port{Name: "http-token-file", TokenFile: tokenFile(t)}, s.Log); err != nil {
		t.Fatal(err)
	}
	for method, req := range map[string]*http.Request{
		"Check":   httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/auth", nil),
		"Acquire": httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/auth?lease=1", nil),
		"Release": httptest.NewRequestWithContext(t.Context(), http.MethodDelete, "/v1/leases/%ff", nil),
	} {
		req.Header.Set("X-Api-Key", key)
		req.Header.Set(httpauth.TokenHeader, token)
		req.Header.Set(httpauth.TierHeader, "\xff")
		w, counts := httptest.NewRecorder(), httptest.NewRecorder()
		s.Handler().ServeHTTP(w, req)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "has text that is not valid UTF-8") {
			t.Errorf("%s: %d %s", method, w.Code, w.Body)
		}
		if text := log.String(); !strings.Contains(text, `msg="call failed" method=`+method) || strings.Contains(text, key) {
			t.Errorf("%s: the log is %s", method, text)
		}
		s.Decider.Metrics.Handler("").ServeHTTP(counts, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
		if line := `sluice_calls_total{code="INVALID_ARGUMENT",method="` + method + `"} 1`; !strings.Contains(counts.Body.String(), line) {
			t.Errorf("%s is missing", line)
		}
	}
	if n := s.Decider.Table.Keys(); n != 0 {
		t.Errorf("the table holds %d keys, want none", n)
	}
}
