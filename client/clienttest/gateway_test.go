package clienttest_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// What follows is how programs test what they do at their limits.

const key = "sk_live_1"

// post sends a run to api behind the limiter, and returns the response.
func post(t *testing.T, l *clienttest.Limiter, api http.HandlerFunc) *httptest.ResponseRecorder {
	t.Helper()
	limit, err := httplimit.New(l.Client(), httplimit.Config{
		Key: httplimit.Bearer(), Run: func(*http.Request) bool { return true },
		RunID: func(r *http.Request) string { return r.Header.Get("Idempotency-Key") },
	})
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodPost, "/reports", nil)
	r.Header.Set("Authorization", "Bearer "+key)
	r.Header.Set("Idempotency-Key", "report-17")
	w := httptest.NewRecorder()
	limit(api).ServeHTTP(w, r)
	return w
}

func TestHeadersAtTheLimit(t *testing.T) {
	l := clienttest.New(t)
	l.Deny(key, 17*time.Second)
	w := post(t, l, nil)
	if h := w.Header(); w.Code != 429 || h.Get("Retry-After") != "17" || h.Get("X-RateLimit-Limit") != "10" || h.Get("X-RateLimit-Remaining") != "0" {
		t.Errorf("answered %d with %v", w.Code, h)
	}
}

func TestRunStopsWhenItsLeaseIsLost(t *testing.T) {
	l := clienttest.New(t)
	w := post(t, l, func(w http.ResponseWriter, r *http.Request) {
		lease := httplimit.LeaseFromContext(r.Context())
		l.Lose(lease)
		select {
		case <-lease.Lost():
			w.WriteHeader(http.StatusServiceUnavailable)
		case <-time.After(testwait.Deadline): // the work
		}
	})
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("answered %d", w.Code)
	}
}

// After a response with 202 the run keeps its slot, and a request with the same id is refused.
func TestAcceptedRunGoesOn(t *testing.T) {
	l := clienttest.New(t)
	accept := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }
	if w := post(t, l, accept); w.Code != http.StatusAccepted || len(l.Runs(key)) != 1 {
		t.Errorf("answered %d, and the runs are %v", w.Code, l.Runs(key))
	}
	if w := post(t, l, accept); w.Code != http.StatusConflict {
		t.Errorf("the same run again was answered with %d", w.Code)
	}
}
