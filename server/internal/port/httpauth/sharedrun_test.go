package httpauth_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// A fault happens after the leader has decided an acquisition.
type fault func(answer *peer.Answer, hangUp func())

// faultyRuns is a cluster with a clock that tests move.
type faultyRuns struct {
	cluster.Alone
	server  *httpauth.Server
	elapsed time.Duration
	fault   fault // for the next call
	hangUp  func()
}

func newFaultyRuns(t *testing.T) *faultyRuns {
	f := new(faultyRuns)
	f.server = newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster {
		f.Alone = cluster.Alone{Table: alone.Table, Clock: func() limiter.Instant { return alone.Clock().Add(f.elapsed) }}
		return f
	})
	return f
}

func (f *faultyRuns) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	answers := f.Alone.Ask(ctx, calls)
	if f.fault != nil {
		f.fault(&answers[0], f.hangUp)
		f.fault = nil
	}
	return answers
}

func (f *faultyRuns) try(t *testing.T, idempotencyKey string, fault fault, status int) http.Header {
	t.Helper()
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	f.fault, f.hangUp = fault, hangUp
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/idempotent-auth?lease=1&ttl=30s", nil)
	r.Header.Set("X-Api-Key", key)
	r.Header.Set(httpauth.IdempotencyKeyHeader, idempotencyKey)
	f.server.Handler().ServeHTTP(w, r)
	synctest.Wait()
	if w.Code != status {
		t.Errorf("%s: got %d, want %d", idempotencyKey, w.Code, status)
	}
	return w.Header()
}

func TestTheTriesOfARunShareOneLease(t *testing.T) {
	for name, fails := range map[string]fault{
		"the gateway has gone": func(_ *peer.Answer, hangUp func()) { hangUp() },
		"the answer is late":   func(a *peer.Answer, _ func()) { *a = peer.Answer{Unknown: true} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFaultyRuns(t)
				f.try(t, "retried", fails, 503)
				if left := f.try(t, "retried", nil, 200).Get("X-RateLimit-Remaining"); left != "9" {
					t.Errorf("%s of 10 units are left after one run", left)
				}
				f.try(t, "retried", fails, 503) // a try that the retry has overtaken
				f.elapsed += 29 * time.Second
				f.try(t, "while the lease lives", nil, 429)

				f.elapsed += 2 * time.Second
				f.try(t, "never retried", fails, 503)
				f.elapsed += 3 * time.Second
				f.try(t, "after the unclaimed lease", nil, 200)
			})
		})
	}
}

func TestATryThatArrivesAfterItsHangUpTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFaultyRuns(t)
		ctx, hangUp := context.WithCancel(t.Context())
		hangUp()
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/idempotent-auth?lease=1", nil)
		r.Header = http.Header{"X-Api-Key": {key}, httpauth.IdempotencyKeyHeader: {"late"}}
		f.server.Handler().ServeHTTP(httptest.NewRecorder(), r)
		if left := f.try(t, "next", nil, 200).Get("X-RateLimit-Remaining"); left != "9" {
			t.Errorf("%s of 10 units are left after one run", left)
		}
	})
}

func TestOnlyARepeatJoinsARun(t *testing.T) {
	r := start(t, nil)
	for _, c := range []struct {
		path, cost string
		status     int
	}{{"/v1/idempotent-auth", "1", 200}, {"/v1/idempotent-auth", "1", 200}, {"/v1/idempotent-auth", "2", 429}, {"/v1/auth", "1", 429}} {
		a := r.do(http.MethodGet, c.path+"?lease=1", "", "X-Api-Key", key, httpauth.IdempotencyKeyHeader, "same",
			httpauth.TokenHeader, token, httpauth.CostHeader, c.cost)
		if a.status != c.status {
			t.Errorf("%+v: got %d", c, a.status)
		}
	}
}
