package httplimit_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// apiKey is the key of all requests of these tests.
const apiKey = "sk_live_1"

// config returns a Config by which the header Authorization is the key, in the tier pro, and each POST is a run.
func config() httplimit.Config {
	return httplimit.Config{
		Key: func(r *http.Request) (string, string, error) {
			key := r.Header.Get("Authorization")
			if key == "" {
				return "", "", errors.New("no key")
			}
			return key, "pro", nil
		},
		Run: func(r *http.Request) bool { return r.Method == http.MethodPost },
		Log: slog.New(slog.DiscardHandler),
	}
}

// limited wraps next in the middleware. nil stands for a handler that answers 204.
func limited(t *testing.T, limiter httplimit.Limiter, cfg httplimit.Config, next http.HandlerFunc) http.Handler {
	t.Helper()
	wrap, err := httplimit.New(limiter, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if next == nil {
		next = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }
	}
	return wrap(next)
}

func request(method string) *http.Request {
	r := httptest.NewRequest(method, "/", nil)
	r.Header.Set("Authorization", apiKey)
	return r
}

func serve(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// wantLimit fails the test unless h has each rate-limit header once, with these values, and a request id.
func wantLimit(t *testing.T, h http.Header, limit, remaining string) {
	t.Helper()
	for name, want := range map[string]string{contract.HeaderLimit: limit, contract.HeaderRemaining: remaining} {
		if got := h.Values(name); len(got) != 1 || got[0] != want {
			t.Errorf("%s is %q, want %s", name, got, want)
		}
	}
	if got := h.Values(contract.HeaderReset); len(got) != 1 || got[0] == "" {
		t.Errorf("%s is %q", contract.HeaderReset, got)
	}
	if got := h.Values(contract.HeaderRequestID); len(got) != 1 || !contract.ValidRequestID(got[0]) {
		t.Errorf("%s is %q", contract.HeaderRequestID, got)
	}
}

// wantNoLimit fails the test unless h has a request id, and no rate-limit header.
func wantNoLimit(t *testing.T, h http.Header) {
	t.Helper()
	for name, values := range h {
		if strings.HasPrefix(name, "X-Ratelimit-") {
			t.Errorf("%s is %q, want no such header", name, values)
		}
	}
	if got := h.Values(contract.HeaderRequestID); len(got) != 1 || !contract.ValidRequestID(got[0]) {
		t.Errorf("%s is %q", contract.HeaderRequestID, got)
	}
}

// wantError fails the test unless the response is the contract's error with this status and code. It returns the
// message.
func wantError(t *testing.T, w *httptest.ResponseRecorder, status int, code contract.Code) string {
	t.Helper()
	body, ok := contract.ParseBody(w.Body.Bytes())
	if w.Code != status || !ok || body.Error != code {
		t.Errorf("answered %d %s, want %d %s", w.Code, w.Body, status, code)
	}
	if !json.Valid(w.Body.Bytes()) || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("not JSON: %s %s", w.Header().Get("Content-Type"), w.Body)
	}
	return body.Message
}
