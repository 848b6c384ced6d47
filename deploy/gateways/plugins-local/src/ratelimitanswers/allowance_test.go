package ratelimitanswers

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

var shipped = Allowance{KeyRate: 10, KeyBurst: 20, TotalRate: 1000, TotalBurst: 1000}

// Ten seconds cover several rotations of the maps, which must not refill a bucket.
func TestABusyKeyGetsItsBurstAndItsRate(t *testing.T) {
	b, passed := newBuckets(shipped), 0
	for now := time.Duration(0); now <= 10*time.Second; now += time.Millisecond {
		if b.take(1, now) {
			passed++
		}
	}
	if passed != 120 {
		t.Errorf("%d requests passed, want 120", passed)
	}
}

func TestRandomKeysGetTheTotalAndLittleMemory(t *testing.T) {
	b, passed, most := newBuckets(shipped), 0, 0
	for i := range 100_001 {
		if b.take(uint64(i), time.Duration(i)*100*time.Microsecond) {
			passed++
		}
		most = max(most, len(b.recent)+len(b.older))
	}
	if passed != 11_000 || most > 5000 {
		t.Errorf("%d requests passed and %d keys were stored, want 11000 and at most 5000", passed, most)
	}
}

func TestAllowancesOutliveAReload(t *testing.T) {
	first, changed := bucketsOf(t.Name(), shipped), shipped
	changed.KeyRate++
	if bucketsOf(t.Name(), shipped) != first || bucketsOf("another", shipped) == first || bucketsOf(t.Name(), changed) == first {
		t.Error("buckets must be shared by the same name and numbers, and only then")
	}
}

func TestIncompleteAllowancesAreRejected(t *testing.T) {
	if _, err := New(t.Context(), nil, &Config{Allowance: Allowance{KeyRate: 10}}, t.Name()); err == nil || !strings.Contains(err.Error(), "keyBurst") {
		t.Errorf("an allowance without bursts: %v", err)
	}
}

func TestAClientThatHasGoneTakesNothing(t *testing.T) {
	handler, err := New(t.Context(), http.NotFoundHandler(), &Config{FailOpen: true, Allowance: shipped}, t.Name())
	if err != nil {
		t.Fatal(err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(gone, http.MethodGet, "/v1/auth", nil))
	if n := len(bucketsOf(t.Name(), shipped).recent); n != 0 {
		t.Errorf("%d keys took a token", n)
	}
}
