package rpc

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/internal/process/tick"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/proto/autherror"
)

// healthNames returns the names by which health checks ask for a service.
func healthNames(service string) []string {
	if service == "envoy.service.ratelimit.v3.RateLimitService" {
		return []string{service, "ratelimit"} // configurations that were written for envoyproxy/ratelimit have this one
	}
	return []string{service}
}

// readinessPoll is how late a watch may learn that readiness has changed. Some causes are timeouts, which no event announces.
const readinessPoll = 100 * time.Millisecond

// followReadiness sets the server's health from Config.NotReady at each readinessPoll, until ctx ends. Only
// watches need that, because other calls refresh the health themselves.
func (s *Server) followReadiness(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.watches.began:
		}
		for s.watches.open.Load() > 0 && tick.Wait(ctx, readinessPoll) {
			s.refreshHealth()
		}
	}
}

// openWatches counts the health watches of a server.
type openWatches struct {
	open  atomic.Int64
	began chan struct{} // has room for one signal
}

func (w *openWatches) begin() (end func()) {
	w.open.Add(1)
	select {
	case w.began <- struct{}{}:
	default:
	}
	return func() { w.open.Add(-1) }
}

// refreshHealth sets the health of all names to what Config.NotReady says at this moment. Without NotReady it does nothing. It
// takes s.refreshing itself.
func (s *Server) refreshHealth() {
	if s.notReady == nil {
		return
	}
	s.refreshing.Lock()
	defer s.refreshing.Unlock()
	s.SetServing(s.notReady() == "")
}

// Health returns a health service for other ports of the node. It ignores Config.SetAside.
func (s *Server) Health() healthgrpc.HealthServer { return s.serveHealth(s.health) }

func (s *Server) serveHealth(statuses *health.Server) healthServer {
	return healthServer{Server: statuses, service: s.service, refresh: s.refreshHealth, watches: &s.watches}
}

// healthServer is grpc's, but each call begins with the readiness of that moment, and its watches end when the server shuts down.
// Otherwise each of them would delay the shutdown until its deadline.
//
// A watch reports the status of its service and each change of it:
//
//	the node    a service that it has  any other        the stream
//	not ready   NOT_SERVING            SERVICE_UNKNOWN  stays open
//	ready       SERVING                SERVICE_UNKNOWN  stays open
//	shuts down  NOT_SERVING            SERVICE_UNKNOWN  ends with UNAVAILABLE
//
// A watch that begins while the node shuts down ends without a status: grpc's clients retry at once after any status, and
// otherwise with backoff.
type healthServer struct {
	*health.Server
	service *service
	refresh func()
	watches *openWatches
}

// Check returns the health of one service.
func (s healthServer) Check(ctx context.Context, req *healthgrpc.HealthCheckRequest) (*healthgrpc.HealthCheckResponse, error) {
	s.refresh()
	return s.Server.Check(ctx, req)
}

// List returns the health of all services.
func (s healthServer) List(ctx context.Context, req *healthgrpc.HealthListRequest) (*healthgrpc.HealthListResponse, error) {
	s.refresh()
	return s.Server.List(ctx, req)
}

// Watch sends the health of the requested service at once and at each change. It blocks until the client ends the stream or the
// server shuts down. In a shutdown it returns Unavailable, once it has sent NOT_SERVING or after answerTimeout.
func (s healthServer) Watch(req *healthgrpc.HealthCheckRequest, stream grpc.ServerStreamingServer[healthgrpc.HealthCheckResponse]) error {
	select {
	case <-s.service.draining:
		return shuttingDown()
	default:
	}
	defer s.watches.begin()()
	s.refresh()
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	w := &healthWatch{ServerStreamingServer: stream, ctx: ctx, notServing: make(chan struct{}, 1)}
	ended := make(chan error, 1)
	go func() { ended <- s.Server.Watch(req, w) }()
	select {
	case err := <-ended:
		return err
	case <-s.service.draining:
	}
	select { // a client that does not read is not waited for
	case err := <-ended:
		return err
	case <-w.notServing:
	case <-time.After(answerTimeout):
	case <-s.service.cut.Done():
	}
	return shuttingDown()
}

// healthWatch is the stream of a watch.
type healthWatch struct {
	grpc.ServerStreamingServer[healthgrpc.HealthCheckResponse]
	ctx        context.Context
	notServing chan struct{} // has an element while the client was last sent anything but SERVING
}

func (w *healthWatch) Context() context.Context { return w.ctx }

// Send sends resp, and then leaves an element in w.notServing only if the status is not SERVING, even if sending failed. One
// goroutine at a time may call it.
func (w *healthWatch) Send(resp *healthgrpc.HealthCheckResponse) error {
	select {
	case <-w.notServing:
	default:
	}
	err := w.ServerStreamingServer.Send(resp)
	if resp.GetStatus() != healthgrpc.HealthCheckResponse_SERVING {
		w.notServing <- struct{}{}
	}
	return err
}

// endReflection is a stream interceptor that runs handle. It ends a stream of the reflection service as soon as the server shuts
// down or the stream's token is removed, without waiting for handle. Other streams are passed on unchanged.
func (s *service) endReflection(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if !strings.HasPrefix(info.FullMethod, "/grpc.reflection.") {
		return handle(srv, stream)
	}
	return runUntilDraining(stream.Context(), s.draining, func() error { return handle(srv, stream) })
}

// runUntilDraining runs the handler of a stream in another goroutine, and returns its error. It doesn't
// wait for the handler once draining is closed or the stream's token is removed.
func runUntilDraining(ctx context.Context, draining <-chan struct{}, handle func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- handle() }()
	select {
	case err := <-ended:
		return err
	case <-draining:
		return shuttingDown()
	case err := <-securerpc.Revoked(ctx):
		return autherror.Status(err)
	}
}
