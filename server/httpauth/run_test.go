package httpauth_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/httpauth"
)

// slots is a limiter that grants each run, and has a lease for it until that is released.
type slots struct {
	httpauth.Limiter
	leases  map[string]bool
	units   uint32
	granted func() error // is called after the first grant; an error replaces the answer
	freed   chan struct{}
}

func newSlots(granted func() error) *slots {
	return &slots{leases: map[string]bool{}, granted: granted, freed: make(chan struct{})}
}

func (s *slots) Acquire(_ context.Context, req *sluicev1.AcquireRequest) (*sluicev1.AcquireResponse, error) {
	first := len(s.leases) == 0
	s.leases["of "+req.GetRunId()] = true
	s.units += req.GetRequestCost()
	if first {
		if err := s.granted(); err != nil {
			return nil, err
		}
	}
	return &sluicev1.AcquireResponse{Granted: true, LeaseId: "of " + req.GetRunId()}, nil
}

func (s *slots) Release(ctx context.Context, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	if ctx.Err() == nil {
		delete(s.leases, req.GetLeaseId())
	}
	close(s.freed)
	return &sluicev1.ReleaseResponse{}, nil
}

func TestALeaseThatTheGatewayNeverGetsIsFreed(t *testing.T) {
	for name, c := range map[string]struct {
		granted        func(hangUp func()) error
		status, leases int
	}{
		"it gets the lease":  {func(func()) error { return nil }, 200, 1},
		"it has gone":        {func(hangUp func()) error { hangUp(); return nil }, 503, 0},
		"the answer is late": {func(func()) error { return status.Error(codes.DeadlineExceeded, "") }, 503, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			limiter := newSlots(func() error { return c.granted(hangUp) })
			w, req := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/v1/auth?lease=1", nil)
			req.Header.Set("X-Api-Key", key)
			httpauth.NewServer(httpauth.Config{Limiter: limiter, Log: slog.New(slog.DiscardHandler)}).Handler().ServeHTTP(w, req)
			synctest.Wait()
			if w.Code != c.status || len(limiter.leases) != c.leases || limiter.units != 1 {
				t.Errorf("%s: status %d, %d leases and %d units, want %d, %d and 1", name, w.Code, len(limiter.leases), limiter.units, c.status, c.leases)
			}
		})
	}
}
