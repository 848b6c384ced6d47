package ratelimitanswers

import (
	"crypto/rand"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

var blockedInTurn = regexp.MustCompile(`\[chan send.*\n.*\.serveInTurn\(`)

// waitingForTurn returns the number of requests that are blocked in a queue. One that has only entered the repeater may
// still miss the next denial, and call forwardAuth.
func waitingForTurn() int {
	stacks := make([]byte, 4<<20)
	return len(blockedInTurn.FindAllIndex(stacks[:runtime.Stack(stacks, true)], -1))
}

func TestABurstWaitsForTheFirstDenial(t *testing.T) {
	const address, burst = "http://127.0.0.1:7077/v1/auth", 500
	busy, respond := rand.Text(), make(chan struct{})
	var calls atomic.Int32
	behind, err := New(t.Context(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Api-Key") == busy {
			<-respond
			w.Header().Set("X-RateLimit-Status", "429")
			w.Header().Set("X-RateLimit-Remaining", "0")
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusForbidden)
		}
	}), &Config{}, t.Name())
	if err != nil {
		t.Fatal(err)
	}
	front, err := New(t.Context(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		behind.ServeHTTP(w, r)
	}), &Config{RepeatDenialsOf: address}, t.Name())
	if err != nil {
		t.Fatal(err)
	}

	var requests sync.WaitGroup
	for range burst {
		requests.Go(func() {
			r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, address, nil), httptest.NewRecorder()
			r.Header.Set("X-Api-Key", busy)
			if front.ServeHTTP(w, r); w.Code != http.StatusTooManyRequests {
				t.Errorf("got %d, want 429", w.Code)
			}
		})
	}
	// The first requests find the repeater idle, and need no turn.
	testwait.Until(t, "all requests wait", func() bool { return int(calls.Load())+waitingForTurn() == burst })
	close(respond)
	requests.Wait()
	if n := calls.Load(); n != 2*callsPerKey {
		t.Errorf("%d of %d requests called forwardAuth, want %d", n, burst, 2*callsPerKey)
	}
}
