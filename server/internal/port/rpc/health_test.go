package rpc

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health" // also lets clients of this test ask for health
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A watch ended with the first status that was not SERVING, as while a node joined, and clients began another at once.
func TestHealthWatchStaysOpen(t *testing.T) {
	r := serve(t, small)
	watch := func(service string) healthgrpc.Health_WatchClient {
		w, err := healthgrpc.NewHealthClient(r.conn).Watch(t.Context(), &healthgrpc.HealthCheckRequest{Service: service})
		if err != nil {
			t.Fatal(err)
		}
		return w
	}
	wants := func(w healthgrpc.Health_WatchClient, want healthgrpc.HealthCheckResponse_ServingStatus) {
		t.Helper()
		if h, err := w.Recv(); err != nil || h.GetStatus() != want {
			t.Fatalf("%v, %v; want %v", h, err, want)
		}
	}
	known, unknown := watch(serviceName), watch("no.such.Service")
	wants(known, healthgrpc.HealthCheckResponse_SERVING)
	wants(unknown, healthgrpc.HealthCheckResponse_SERVICE_UNKNOWN)
	for range 3 {
		r.server.SetServing(false)
		wants(known, healthgrpc.HealthCheckResponse_NOT_SERVING)
		r.server.SetServing(true)
		wants(known, healthgrpc.HealthCheckResponse_SERVING)
	}
	down := make(chan error, 1)
	go func() { down <- r.server.Shutdown(t.Context()) }()
	wants(known, healthgrpc.HealthCheckResponse_NOT_SERVING)
	for _, w := range []healthgrpc.Health_WatchClient{known, unknown} {
		if h, err := w.Recv(); status.Code(err) != codes.Unavailable {
			t.Errorf("%v, %v; want the shutdown to end the watch", h, err)
		}
	}
	if err := <-down; err != nil {
		t.Errorf("Shutdown: %v", err)
	}
}

// watches counts the watches that clients begin.
type watches struct {
	stats.Handler
	begun chan struct{}
}

func (w watches) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (w watches) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (w watches) HandleConn(context.Context, stats.ConnStats)                       {}
func (w watches) HandleRPC(_ context.Context, s stats.RPCStats) {
	if h, ok := s.(*stats.InHeader); ok && h.FullMethod == healthgrpc.Health_Watch_FullMethodName {
		select {
		case w.begun <- struct{}{}:
		default:
		}
	}
}

// A client that checks the health of a joining node needs one watch until the node serves.
func TestClientsThatCheckHealthWatchOnce(t *testing.T) {
	r := serve(t, small)
	r.server.SetServing(false)
	// A second server has the port's health service, and counts its watches.
	begun := make(chan struct{}, 100)
	counting := grpc.NewServer(grpc.StatsHandler(watches{begun: begun}))
	defer counting.Stop()
	healthgrpc.RegisterHealthServer(counting, r.server.serveHealth(r.server.routing))
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = counting.Serve(lis) }()
	conn, err := grpc.NewClient(lis.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultServiceConfig(
		`{"loadBalancingConfig": [{"round_robin": {}}], "healthCheckConfig": {"serviceName": "`+serviceName+`"}}`))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Connect()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	await := func(want connectivity.State) {
		t.Helper()
		for state := conn.GetState(); state != want; state = conn.GetState() {
			if !conn.WaitForStateChange(ctx, state) {
				t.Fatalf("the connection is %v, want %v", state, want)
			}
		}
	}
	await(connectivity.TransientFailure)
	r.server.SetServing(true)
	await(connectivity.Ready)
	r.server.SetServing(false)
	await(connectivity.TransientFailure)
	if n := len(begun); n != 1 {
		t.Errorf("the client began %d watches, want 1", n)
	}
}

// Envoy asks for the health of its own services, or of "ratelimit".
func TestHealthOfAddedServices(t *testing.T) {
	const limits, authz = "envoy.service.ratelimit.v3.RateLimitService", "envoy.service.auth.v3.Authorization"
	s := &Server{grpc: grpc.NewServer(), health: health.NewServer(), routing: health.NewServer()}
	defer s.grpc.Stop()
	for _, name := range []string{limits, authz} {
		s.RegisterService(&grpc.ServiceDesc{ServiceName: name, HandlerType: (*any)(nil)}, s)
	}
	wants := func(when string, want healthgrpc.HealthCheckResponse_ServingStatus) {
		t.Helper()
		all, err := s.health.List(t.Context(), nil)
		for _, name := range []string{limits, authz, "ratelimit"} {
			if got := all.GetStatuses()[name].GetStatus(); got != want {
				t.Errorf("%s, %s is %v, %v; want %v", when, name, got, err, want)
			}
		}
	}
	wants("while the node joins", healthgrpc.HealthCheckResponse_NOT_SERVING)
	s.SetServing(true)
	wants("when it is ready", healthgrpc.HealthCheckResponse_SERVING)
	s.EndServing()
	s.SetServing(true)
	wants("while it drains", healthgrpc.HealthCheckResponse_NOT_SERVING)
}
