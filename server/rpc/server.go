package rpc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/keynames"
	"github.com/overten/sluice/server/metrics"
	"github.com/overten/sluice/server/topkeys"
)

// Bounds on what one client can make the node hold.
const (
	maxMessage    = 8 << 20 // bytes; a batch of 100,000 checks with keys of 60 bytes fits
	workers       = 64      // goroutines that serve calls one after another; more calls at a time have their own
	maxStreams    = 512     // concurrent calls of one connection
	maxHeaderList = 16 << 10

	// Bytes that a client may send ahead. A node that has more to do than it can must still read all batches at once, to refuse
	// what it has no time for: a client that waits to send has its oldest batches read first, whose answers come too late.
	streamWindow = 1 << 20
	connWindow   = 1 << 20
)

// Config says what a Server serves. All fields up to Log are required.
type Config struct {
	Table    *limiter.Table
	Hasher   limiter.Hasher
	Sealer   *limiter.Sealer
	Policy   *policy.Policy // at first: see SetPolicy
	Clock    Clock
	Log      *slog.Logger
	Metrics  *metrics.Metrics    // gets the counts; nil: nobody reads them
	TopKeys  *topkeys.Sketch     // finds the keys that are denied most; nil: nobody reads them
	Requests *topkeys.Sketch     // finds the keys with the most requests; nil: nobody reads them
	Seen     *keynames.Seen      // notes the listed keys that had calls; nil: nobody reads them
	Tracer   Tracer              // makes spans of calls that their callers trace; nil: nothing is traced
	Options  []grpc.ServerOption // in addition, such as credentials; interceptors are not run; may be nil

	Cluster Cluster // decides all calls; nil: this node does, as Table is its own
	// NotReady returns why the node is not ready for calls, "" if it is. Health checks follow it. nil: they follow SetServing.
	NotReady func() string
	// WhyUndecided returns what may have kept a call from being decided, "" if nothing is known. Its caller gets that. nil: nothing ever is.
	WhyUndecided func() string
	Topology     Topology // for clients that ask the deciding node directly; nil: there is no such service
}

// A Server serves the rate limiter, health and reflection on one port.
type Server struct {
	grpc    *grpc.Server
	health  *health.Server
	named   []string // the names by which health checks may ask for the server
	alone   bool     // it has no Cluster, so it serves from the start
	service *service
	open    connections

	notReady   func() string // see Config
	refreshing sync.Mutex    // is held from a call of notReady until health has its result
}

// NewServer returns a Server that is ready to serve.
func NewServer(c Config) *Server {
	service := newService(&c)
	options := append(Options(), grpc.StreamInterceptor(service.endReflection))
	s := &Server{grpc: grpc.NewServer(append(options, c.Options...)...), health: health.NewServer(), service: service}
	s.named, s.alone, s.notReady = []string{""}, c.Cluster == nil, c.NotReady
	s.RegisterService(describe(), s.service)
	healthgrpc.RegisterHealthServer(s, s.Health())
	if c.Topology != nil {
		sluicev1.RegisterTopologyServiceServer(s, &topologyServer{
			topology: c.Topology, routingKey: c.Hasher.RoutingKey(), draining: service.draining, log: c.Log,
		})
	}
	reflection.Register(registrar{s.grpc})
	return s
}

func newService(c *Config) *service {
	s := &service{
		table: c.Table, hasher: c.Hasher, sealer: c.Sealer, clock: c.Clock, log: c.Log, metrics: c.Metrics, tracer: c.Tracer,
		cluster: c.Cluster, whyUndecided: c.WhyUndecided,
		draining: make(chan struct{}),
	}
	if s.cluster == nil {
		s.cluster = cluster.Alone{Table: c.Table, Clock: func() limiter.Instant {
			now, _ := c.Clock()
			return now
		}}
	}
	if s.whyUndecided == nil {
		s.whyUndecided = func() string { return "" }
	}
	s.admission.queue.workers = runtime.GOMAXPROCS(0)
	s.refusals = newRefusals()
	s.cut, s.cutOff = context.WithCancel(context.Background())
	if s.metrics == nil {
		s.metrics = metrics.New()
	}
	_, wall := s.clock()
	s.topKeys, s.requests = cmp.Or(c.TopKeys, topkeys.New(wall)), cmp.Or(c.Requests, topkeys.NewSparse(wall))
	s.seen = cmp.Or(c.Seen, new(keynames.Seen))
	s.rules.Store(newRules(c.Policy, keynames.New(c.Policy, s.hasher, s.seen), c.Sealer, s.metrics, nil))
	return s
}

// RegisterService adds a service, before Serve and SetServing. Like all services of the server it takes no compressed requests.
// Health checks for its name get the server's health.
func (s *Server) RegisterService(of *grpc.ServiceDesc, impl any) {
	registrar{s.grpc}.RegisterService(of, impl)
	s.named = append(s.named, healthNames(of.ServiceName)...)
	s.SetServing(s.alone)
}

// DefaultLimit returns the limit of the policy's default tier, 0 if it has none.
func (s *Server) DefaultLimit() uint32 { return limitOf(s.service.rules.Load().policy.DefaultTier()) }

// SetServing sets the health that the server reports. Calls are answered in either case, as far as possible. A server without a
// Cluster serves from the start.
func (s *Server) SetServing(serving bool) {
	status := healthgrpc.HealthCheckResponse_NOT_SERVING
	if serving {
		status = healthgrpc.HealthCheckResponse_SERVING
	}
	for _, name := range s.named {
		s.health.SetServingStatus(name, status)
	}
}

// EndServing makes the health NOT_SERVING for good, so that gateways turn to other nodes while this one drains. Calls are still answered.
func (s *Server) EndServing() { s.health.Shutdown() }

// Options returns the options of every gRPC server of Sluice: bounds, keep-alive and the codec. It is exported for benchmarks,
// whose empty server must have the same.
func Options() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ForceServerCodecV2(newCodec()),
		grpc.ReadBufferSize(0), // connections buffer by themselves: see fairConn
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.NumStreamWorkers(workers),
		grpc.MaxRecvMsgSize(maxMessage),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaderList),
		grpc.ConnectionTimeout(10 * time.Second),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second}),
	}
}

// Listen returns a listener for a server with Options. Its connections are those of Serve.
func Listen(lis net.Listener) net.Listener {
	return fairListener{lis, new(atomic.Int64), new(connections)}
}

// Serve accepts connections until the Server is shut down. It returns nil then.
func (s *Server) Serve(lis net.Listener) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go s.followReadiness(ctx)
	err := s.grpc.Serve(fairListener{lis, new(atomic.Int64), &s.open})
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// Shutdown ends the server, and blocks until it has ended. Its health becomes NOT_SERVING, calls and batches under way are answered,
// and no new ones begin. Clients that do not receive their answers are cut off. If ctx ends first, the remaining calls fail and
// Shutdown returns the error of ctx, at most handlersTimeout later. A second call waits for the same end.
func (s *Server) Shutdown(ctx context.Context) error {
	s.EndServing()
	s.service.drain()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.grpc.GracefulStop()
	}()
	go func() {
		if n := s.open.closeStuck(done); n > 0 {
			s.service.log.Warn("clients that took no answers were cut off", "connections", n)
		}
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.service.cutOff()
	go s.grpc.Stop()
	select {
	case <-done:
	case <-time.After(handlersTimeout):
		s.service.log.Warn("calls that do not end were left behind")
	}
	return ctx.Err()
}

// handlersTimeout is how long handlers may take to return once their calls were cancelled. Those that wait for other nodes need
// 50 ms.
const handlersTimeout = time.Second
