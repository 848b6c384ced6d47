package rpc

import (
	"context"
	"sync"

	"google.golang.org/grpc"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// service answers the calls of gateways.
type service struct {
	decider   *decide.Service
	admission *admission.Controller
	refusals  refusals
	workers   *workerPool // for the calls in streams

	draining chan struct{} // closed when the server shuts down
	drainOne sync.Once
	cut      context.Context // ends when a shutdown waits for calls no longer
	cutOff   context.CancelFunc
}

func newService(decider *decide.Service) *service {
	s := &service{decider: decider, admission: decider.Admission, refusals: newRefusals(), draining: make(chan struct{})}
	s.workers = newWorkerPool(s.draining)
	s.cut, s.cutOff = context.WithCancel(context.Background())
	return s
}

// drain ends all streams, each once the batches that it has begun are answered.
func (s *service) drain() { s.drainOne.Do(func() { close(s.draining) }) }

// describe returns the generated description of the service with the handlers of this package. Register it with a *service.
// Interceptors do not run for its unary methods.
func describe() *grpc.ServiceDesc {
	d := sluicev1.RateLimiterService_ServiceDesc
	d.HandlerType = (*any)(nil)
	d.Methods = []grpc.MethodDesc{
		unary(metrics.Check, (*service).check),
		unary(metrics.CheckBatch, (*service).checkBatch),
		unary(metrics.CheckAll, (*service).checkAll),
		unary(metrics.Acquire, fromAPI(api.Acquire)),
		unary(metrics.AcquireAll, fromAPI(api.AcquireAll)),
		unary(metrics.Renew, fromAPI(api.Renew)),
		unary(metrics.Release, fromAPI(api.Release)),
	}
	d.Streams = []grpc.StreamDesc{{
		StreamName: metrics.CheckStream.String(), Handler: checkStream, ServerStreams: true, ClientStreams: true,
	}}
	return &d
}

// describeUsage is describe for the UsageService.
func describeUsage() *grpc.ServiceDesc {
	d := sluicev1.UsageService_ServiceDesc
	d.HandlerType, d.Methods = (*any)(nil), []grpc.MethodDesc{unary(metrics.Usage, fromAPI(api.Usage))}
	return &d
}
