package rpc

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/keynames"
	"github.com/overten/sluice/server/metrics"
	"github.com/overten/sluice/server/topkeys"
)

// A Clock reads a node's two clocks: now is monotonic and for decisions, wall is for what people read.
type Clock func() (now limiter.Instant, wall time.Time)

// origin is where clocks begin. It is so far above zero that everything that still counts when a node starts has an instant.
const origin = limiter.Instant(3 * limiter.MaxPer)

// NewClock returns a Clock that begins now.
func NewClock() Clock {
	start := time.Now()
	return func() (limiter.Instant, time.Time) {
		wall := time.Now()
		return origin.Add(wall.Sub(start)), wall
	}
}

// service answers the calls of gateways.
type service struct {
	table  *limiter.Table
	hasher limiter.Hasher
	sealer *limiter.Sealer
	clock  Clock
	log    *slog.Logger

	metrics    *metrics.Metrics
	topKeys    *topkeys.Sketch
	requests   *topkeys.Sketch
	seen       *keynames.Seen
	rules      atomic.Pointer[rules]
	shadows    shadows
	tierErrors tierErrors
	tracer     Tracer // nil: nothing is traced

	cluster      Cluster
	whyUndecided func() string // see Config
	admission    admission
	refusals     refusals

	refusedBatches refusedBatches

	draining chan struct{} // closed when the server shuts down
	drainOne sync.Once
	cut      context.Context // ends when a shutdown waits for calls no longer
	cutOff   context.CancelFunc
}

// drain ends all streams, each once the batches that it has begun are answered.
func (s *service) drain() { s.drainOne.Do(func() { close(s.draining) }) }

// describe returns the generated description of the service with the handlers of this package.
func describe() *grpc.ServiceDesc {
	d := sluicev1.RateLimiterService_ServiceDesc
	d.HandlerType = (*any)(nil)
	d.Methods = []grpc.MethodDesc{
		unary(metrics.Check, (*service).check),
		unary(metrics.CheckBatch, (*service).checkBatch),
		unary(metrics.Acquire, onMessage((*service).acquire)),
		unary(metrics.Renew, onMessage((*service).renew)),
		unary(metrics.Release, onMessage((*service).release)),
		unary(metrics.CheckAll, (*service).checkAll),
		unary(metrics.AcquireAll, onMessage((*service).acquireAll)),
	}
	d.Streams = []grpc.StreamDesc{{
		StreamName: metrics.CheckStream.String(), Handler: checkStream, ServerStreams: true, ClientStreams: true,
	}}
	return &d
}
