package rpc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	reflectiongrpc "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

const serviceName = "sluice.v1.RateLimiterService"

// TestHealthAndShutdown holds that health goes NOT_SERVING while a call is under way, and
// that the call is answered.
func TestHealthAndShutdown(t *testing.T) {
	r := serve(t, small)
	health := healthgrpc.NewHealthClient(r.conn)
	for _, name := range []string{"", serviceName} {
		if h, err := health.Check(t.Context(), &healthgrpc.HealthCheckRequest{Service: name}); err != nil || h.GetStatus() != healthgrpc.HealthCheckResponse_SERVING {
			t.Fatalf("%q: %v, %v", name, h, err)
		}
	}
	watch, err := health.Watch(t.Context(), &healthgrpc.HealthCheckRequest{Service: serviceName})
	if err != nil {
		t.Fatal(err)
	}
	if h, err := watch.Recv(); err != nil || h.GetStatus() != healthgrpc.HealthCheckResponse_SERVING {
		t.Fatalf("%v, %v", h, err)
	}

	held, release := r.clock.hold()
	defer release()
	answered := make(chan error, 1)
	go func() {
		resp, err := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "k"})
		if err == nil && !resp.GetDecision().GetAllowed() {
			err = errors.New("denied")
		}
		answered <- err
	}()
	<-held
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	down := make(chan error, 2)
	for range 2 { // twice is safe
		go func() { down <- r.server.Shutdown(ctx) }()
	}
	if h, err := watch.Recv(); err != nil || h.GetStatus() != healthgrpc.HealthCheckResponse_NOT_SERVING {
		t.Errorf("%v, %v; want NOT_SERVING", h, err)
	}
	if h, err := watch.Recv(); err == nil {
		t.Errorf("%v, want the watch to end, as it would hold up the shutdown", h)
	}
	select {
	case err := <-down:
		t.Fatalf("Shutdown returned %v before the call", err)
	default:
	}
	release()
	if err := <-answered; err != nil {
		t.Errorf("the call under way: %v", err)
	}
	for range 2 {
		if err := <-down; err != nil {
			t.Errorf("Shutdown: %v", err)
		}
	}
	if _, err := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "k"}); status.Code(err) != codes.Unavailable {
		t.Errorf("a call after the end: %v", err)
	}
	if err := r.server.Shutdown(ctx); err != nil {
		t.Errorf("a third Shutdown: %v", err)
	}
}

// TestShutdownDeadline holds that a call that does not end is cut off.
func TestShutdownDeadline(t *testing.T) {
	r := serve(t, small)
	held, release := r.clock.hold()
	defer release()
	answered := make(chan error, 1)
	go func() {
		_, err := r.Check(t.Context(), &sluicev1.CheckRequest{Key: "k"})
		answered <- err
	}()
	<-held
	ctx, cancel := context.WithCancel(t.Context())
	down := make(chan error, 1)
	go func() { down <- r.server.Shutdown(ctx) }()
	<-r.server.service.draining
	cancel()
	if err := <-answered; status.Code(err) != codes.Unavailable {
		t.Errorf("the call: %v, want Unavailable", err)
	}
	release() // handlers are waited for
	if err := <-down; !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown: %v", err)
	}
}

func TestReflection(t *testing.T) {
	r := serve(t, small)
	s, err := reflectiongrpc.NewServerReflectionClient(r.conn).ServerReflectionInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ask := func(req *reflectiongrpc.ServerReflectionRequest) *reflectiongrpc.ServerReflectionResponse {
		t.Helper()
		if err := s.Send(req); err != nil {
			t.Fatal(err)
		}
		resp, err := s.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	var names []string
	listed := ask(&reflectiongrpc.ServerReflectionRequest{MessageRequest: &reflectiongrpc.ServerReflectionRequest_ListServices{}})
	for _, service := range listed.GetListServicesResponse().GetService() {
		names = append(names, service.GetName())
	}
	for _, want := range []string{serviceName, "grpc.health.v1.Health"} {
		if !slices.Contains(names, want) {
			t.Errorf("services %q lack %s", names, want)
		}
	}
	found := ask(&reflectiongrpc.ServerReflectionRequest{MessageRequest: &reflectiongrpc.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: serviceName + ".Acquire"}})
	var file descriptorpb.FileDescriptorProto
	if b := found.GetFileDescriptorResponse().GetFileDescriptorProto(); len(b) == 0 || proto.Unmarshal(b[0], &file) != nil || file.GetPackage() != "sluice.v1" {
		t.Errorf("Acquire is described by %v", found)
	}
	if err := s.CloseSend(); err != nil {
		t.Error(err)
	}
}

// TestBounds holds that the server announces a bound on headers, and refuses methods that
// it does not have.
func TestBounds(t *testing.T) {
	r := serve(t, small)
	r.untouched(t) // so that the client knows the server's settings
	big := metadata.AppendToOutgoingContext(t.Context(), "x-large", strings.Repeat("x", maxHeaderList))
	if _, err := r.Check(big, &sluicev1.CheckRequest{Key: "k"}, grpc.WaitForReady(true)); err == nil {
		t.Error("a header list above the bound passed")
	}
	if _, err := r.send(t, "Nothing", nil); status.Code(err) != codes.Unimplemented {
		t.Errorf("an unknown method: %v", err)
	}
	r.untouched(t)
}

// An open reflection stream once held up every shutdown until its deadline.
func TestShutdownEndsReflection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		stream, err := reflectiongrpc.NewServerReflectionClient(r.conn).ServerReflectionInfo(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.Send(&reflectiongrpc.ServerReflectionRequest{
			MessageRequest: &reflectiongrpc.ServerReflectionRequest_ListServices{},
		}); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
		r.shutdownTakes(t, 0)
		if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
			t.Errorf("the stream ended with %v", err)
		}
	})
}

// A client that takes no answers once held up a shutdown until its deadline; and, if its answer was on
// its way before, for forty seconds.
func TestShutdownWaitsForNoClientThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveInMemory(t, small)
		stream := r.stream(t, t.Context())
		checks := make([]*sluicev1.CheckRequest, 10_000)
		for i := range checks {
			checks[i] = &sluicev1.CheckRequest{Key: "k"}
		}
		sendBatch(t, stream, &sluicev1.CheckStreamRequest{Checks: checks}) // far beyond a stream's window
		synctest.Wait()
		waits := false
		r.server.open.mu.Lock()
		for c := range r.server.open.open {
			waits = waits || c.unread.bytes.Load() > 0 && c.written.Load() > 1<<15 // as much as the window lets
		}
		r.server.open.mu.Unlock()
		if !waits {
			t.Fatal("there is no answer that the client could take")
		}
		// The first check sees the progress up to the full window, and the second one sees the stall.
		r.shutdownTakes(t, 2*stallCheckEvery+drainStallTimeout)
	})
}

// Whatever a call waits for, Shutdown returns when its context ends: a Release kept it until the Release's own deadline.
func TestShutdownKeepsToItsContext(t *testing.T) {
	checks := []*sluicev1.CheckRequest{{Key: "k"}}
	for name, call := range map[string]func(r *rig, ctx context.Context, lease string) error{
		"Check": func(r *rig, ctx context.Context, _ string) error {
			_, err := r.Check(ctx, checks[0])
			return err
		},
		"CheckBatch": func(r *rig, ctx context.Context, _ string) error {
			_, err := r.CheckBatch(ctx, &sluicev1.CheckBatchRequest{Checks: checks})
			return err
		},
		"CheckStream": func(r *rig, ctx context.Context, _ string) error {
			s, err := r.CheckStream(ctx)
			if err == nil {
				err = s.Send(&sluicev1.CheckStreamRequest{TimeoutMs: maxStreamTimeout, Checks: checks})
			}
			if err == nil {
				_, err = s.Recv()
			}
			return err
		},
		"Acquire": func(r *rig, ctx context.Context, _ string) error {
			_, err := r.Acquire(ctx, &sluicev1.AcquireRequest{Key: "k", RunId: "r", TtlMs: 1000})
			return err
		},
		"Renew": func(r *rig, ctx context.Context, lease string) error {
			_, err := r.Renew(ctx, &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: lease, TtlMs: 1000}}})
			return err
		},
		"Release": func(r *rig, ctx context.Context, lease string) error {
			_, err := r.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: lease})
			return err
		},
		"Release over HTTP": func(r *rig, ctx context.Context, lease string) (err error) {
			c := r.server.service.decider.Begin(ctx, metrics.Release, "")
			defer c.End(&err)
			_, err = c.Release(lease, nil, nil)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
			callerCtx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
			defer cancel()
			waiting := make(chan struct{}, 1)
			c.Cluster = others(func(ctx context.Context, _ []*peer.Call) { // other nodes do not answer
				waiting <- struct{}{}
				select {
				case <-ctx.Done():
				case <-callerCtx.Done():
				}
			})
			r.serve(t, c)
			ended := make(chan error, 1)
			go func() { ended <- call(r, callerCtx, c.Sealer.Seal(limiter.LeaseRef{Key: c.Hasher.Key("k")})) }()
			<-waiting
			ctx, stop := context.WithCancel(t.Context())
			stop()
			if err := r.server.Shutdown(ctx); !errors.Is(err, context.Canceled) {
				t.Errorf("Shutdown: %v", err)
			}
			if callerCtx.Err() != nil {
				t.Error("Shutdown waited as long as the caller did")
			}
			<-ended
		})
	}
}

// If the HTTP port has used up the node's time for shutting down, the context has ended, and an idle
// gRPC server stops at once. Whichever Shutdown notices first, it must end that port's releases.
func TestShutdownCutsOffReleasesOfOtherPorts(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	forwarded := make(chan context.Context, 1)
	c.Cluster = others(func(ctx context.Context, _ []*peer.Call) { // other nodes don't respond
		forwarded <- ctx
		select {
		case <-ctx.Done():
		case <-t.Context().Done():
		}
	})
	r.serve(t, c)
	go func() {
		call := r.server.service.decider.Begin(t.Context(), metrics.Release, "")
		_, err := call.Release(c.Sealer.Seal(limiter.LeaseRef{Key: c.Hasher.Key("k")}), nil, nil)
		call.End(&err)
	}()
	release := <-forwarded

	if err := r.server.Shutdown(endedUnnoticed{context.Background()}); !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown: %v, want the context's error", err)
	}
	if release.Err() == nil {
		t.Error("the release is still waiting for other nodes")
	}
}

// endedUnnoticed is a context that has ended, but that no select statement ever chooses.
type endedUnnoticed struct{ context.Context }

func (endedUnnoticed) Err() error { return context.Canceled }
