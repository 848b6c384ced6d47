package httpauth_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// slots is a cluster that notes the leases and units of runs.
type slots struct {
	cluster.Alone
	leases  map[limiter.RunHash]bool
	units   uint32
	granted func() (answered bool) // is called after the first grant
	freed   chan struct{}
}

func newSlots(granted func() bool) *slots {
	return &slots{leases: map[limiter.RunHash]bool{}, granted: granted, freed: make(chan struct{})}
}

func (s *slots) server(t *testing.T) *httpauth.Server {
	return newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster {
		s.Alone = alone
		return s
	})
}

func (s *slots) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	call, answers := calls[0], s.Alone.Ask(ctx, calls)
	if call.Kind == peer.Release {
		if ctx.Err() == nil && answers[0].Released {
			delete(s.leases, call.Ref.Run)
		}
		close(s.freed)
		return answers
	}
	first := len(s.leases) == 0
	s.leases[call.Run] = true
	s.units += call.Cost
	if first && !s.granted() {
		return []peer.Answer{{Unknown: true}}
	}
	return answers
}

func TestALeaseThatTheGatewayNeverGetsIsFreed(t *testing.T) {
	for name, c := range map[string]struct {
		granted        func(hangUp func()) bool
		status, leases int
	}{
		"it gets the lease":  {func(func()) bool { return true }, 200, 1},
		"it has gone":        {func(hangUp func()) bool { hangUp(); return true }, 503, 0},
		"the answer is late": {func(func()) bool { return false }, 503, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			slots := newSlots(func() bool { return c.granted(hangUp) })
			w, req := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/auth?lease=1", nil)
			req.Header.Set("X-Api-Key", key)
			slots.server(t).Handler().ServeHTTP(w, req)
			synctest.Wait()
			if w.Code != c.status || len(slots.leases) != c.leases || slots.units != 1 {
				t.Errorf("%s: status %d, %d leases and %d units, want %d, %d and 1", name, w.Code, len(slots.leases), slots.units, c.status, c.leases)
			}
		})
	}
}
