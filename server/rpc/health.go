package rpc

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
)

// healthNames returns the names by which health checks ask for a service.
func healthNames(service string) []string {
	if service == "envoy.service.ratelimit.v3.RateLimitService" {
		return []string{service, "ratelimit"} // configurations that were written for envoyproxy/ratelimit have this one
	}
	return []string{service}
}

// healthServer is grpc's, but its watches end when the server shuts down. Otherwise each of them would delay the shutdown until its
// deadline.
//
// A watch reports the status of its service and each change of it:
//
//	the node    a service that it has  any other        the stream
//	joins       NOT_SERVING            SERVICE_UNKNOWN  stays open
//	serves      SERVING                SERVICE_UNKNOWN  stays open
//	shuts down  NOT_SERVING            SERVICE_UNKNOWN  ends with UNAVAILABLE
//
// A watch that begins while the node shuts down ends without a status: grpc's clients retry at once after any status, and
// otherwise with backoff.
type healthServer struct {
	*health.Server
	service *service
}

// Watch reports the health until the client ends the stream or the server shuts down.
func (s healthServer) Watch(req *healthgrpc.HealthCheckRequest, stream grpc.ServerStreamingServer[healthgrpc.HealthCheckResponse]) error {
	select {
	case <-s.service.draining:
		return shuttingDown()
	default:
	}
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

// endReflection is an interceptor that ends the streams of the reflection service when the server shuts down, as healthServer does with
// watches.
func (s *service) endReflection(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if !strings.HasPrefix(info.FullMethod, "/grpc.reflection.") {
		return handle(srv, stream)
	}
	ended := make(chan error, 1)
	go func() { ended <- handle(srv, stream) }()
	select {
	case err := <-ended:
		return err
	case <-s.draining:
		return shuttingDown()
	}
}
