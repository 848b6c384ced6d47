package rpc

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/proto/autherror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/admission/turns"
	"github.com/overten/sluice/server/internal/decide"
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

// Config says what a Server serves. Decider is required.
type Config struct {
	Decider *decide.Service
	Guard   *secure.Guard // encrypts the port and authenticates its callers; nil: it is open
	// NotReady returns why the node is not ready for calls, "" if it is. Health checks follow it. nil: they follow SetServing.
	NotReady func() string
	// SetAside reports whether callers should prefer other nodes. This port's health checks then fail,
	// but not those of [Server.Health]. It needs NotReady. nil: never.
	SetAside func() bool
	Names    []string // by which a health check can address this node in particular
	Topology Topology // for clients that ask the deciding node directly; nil: there is no such service
	Node     string   // the name of this node in Topology
	// WorthWaiting reports whether the cluster's state lets callers wait for slow calls. nil: it always does.
	WorthWaiting func() bool
	// MaxConnectionAge is how long a connection is used, give or take a tenth, before the server asks its
	// client to open another. Calls and streams on the old one continue without a limit. 0: never.
	MaxConnectionAge time.Duration
}

// A Server serves the rate limiter, health and reflection on one port.
type Server struct {
	grpc    *grpc.Server
	guard   *secure.Guard  // see Config
	health  *health.Server // whether the node is ready
	routing *health.Server // whether it is ready and not set aside
	named   []string       // the names by which health checks may ask for the server
	alone   bool           // it has no Cluster, so it serves from the start
	service *service
	open    connections
	turns   *turns.Scheduler

	notReady   func() string // see Config
	setAside   func() bool   // see Config
	refreshing sync.Mutex    // is held from a call of notReady until health has its result
	watches    openWatches
}

// NewServer returns a Server with the rate limiter, health, reflection and, if c has one, the topology registered. It starts
// nothing: add further services, then call [Server.Serve], and end it with [Server.Shutdown].
func NewServer(c Config) *Server {
	service := newService(c.Decider)
	options := append(Options(), grpc.StreamInterceptor(service.endReflection), keepaliveOption(c.MaxConnectionAge))
	options = append(options, securerpc.ServerOptionsWithTap(c.Guard, autherror.Status, service.tap)...)
	s := &Server{grpc: grpc.NewServer(options...), guard: c.Guard, health: health.NewServer(), service: service}
	s.turns = turns.NewPacedScheduler(service.admission.Yield)
	_, s.alone = c.Decider.Cluster.(cluster.Alone)
	s.watches.began = make(chan struct{}, 1)
	s.named, s.notReady = []string{""}, c.NotReady
	s.routing, s.setAside = health.NewServer(), c.SetAside
	s.RegisterService(describe(), s.service)
	s.RegisterService(describeUsage(), s.service)
	sluicev1.RegisterLivenessServiceServer(s, livenessServer{admission: service.admission, worthWaiting: c.WorthWaiting})
	healthgrpc.RegisterHealthServer(s, portHealth{names: c.Names, readiness: s.Health(), HealthServer: s.serveHealth(s.routing)})
	if c.Topology != nil {
		sluicev1.RegisterTopologyServiceServer(s, &topologyServer{
			topology: c.Topology, node: c.Node, routingKey: c.Decider.Hasher.RoutingKey(), usesTLS: c.Guard != nil && c.Guard.Encrypted(),
			draining: service.draining, log: c.Decider.Log,
		})
	}
	reflection.Register(registrar{s.grpc, s.guard})
	return s
}

// RegisterService adds a service, before Serve and SetServing. Like all services of the server it takes no compressed requests.
// Health checks for its name get the server's health.
func (s *Server) RegisterService(of *grpc.ServiceDesc, impl any) {
	registrar{s.grpc, s.guard}.RegisterService(of, impl)
	s.named = append(s.named, healthNames(of.ServiceName)...)
	s.SetServing(s.alone)
}

// Services returns the services that the port serves.
func (s *Server) Services() map[string]grpc.ServiceInfo { return s.grpc.GetServiceInfo() }

// SetServing sets the health that the server reports. Calls are answered in either case, as far as possible. A server without a
// Cluster serves from the start. With Config.NotReady, the next poll or health check overwrites it. After EndServing it has no
// effect.
func (s *Server) SetServing(serving bool) {
	s.setHealth(s.health, serving)
	s.setHealth(s.routing, serving && (s.setAside == nil || !s.setAside()))
}

func (s *Server) setHealth(statuses *health.Server, serving bool) {
	status := healthgrpc.HealthCheckResponse_NOT_SERVING
	if serving {
		status = healthgrpc.HealthCheckResponse_SERVING
	}
	for _, name := range s.named {
		statuses.SetServingStatus(name, status)
	}
}

// EndServing makes the health NOT_SERVING for good, so that gateways turn to other nodes while this one drains. Calls are still answered.
func (s *Server) EndServing() {
	s.health.Shutdown()
	s.routing.Shutdown()
}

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
		keepaliveOption(0),
	}
}

// keepaliveOption detects dead clients, and sends GOAWAY after maxAge unless that is 0. gRPC clients
// look a name up again only when they lose a connection, so without GOAWAY they never find added nodes.
func keepaliveOption(maxAge time.Duration) grpc.ServerOption {
	return grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second, MaxConnectionAge: maxAge})
}

// Listen returns a listener for a server with Options. Its connections take turns as those of Serve do.
func Listen(lis net.Listener) net.Listener {
	return fairListener{lis, new(connections), turns.NewScheduler(), admission.New(admission.NewPoller())}
}

// Turns returns the scheduler of the server's connections, which the node's other ports share.
func (s *Server) Turns() *turns.Scheduler { return s.turns }

// Serve accepts connections on lis, and blocks until the Server is shut down. It returns nil then, and else the listener's error.
// It closes lis. lis need not come from Listen: Serve wraps it itself.
func (s *Server) Serve(lis net.Listener) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go s.followReadiness(ctx)
	go s.open.closeStalled(ctx, s.service.draining, s.service.decider.Log)
	err := s.grpc.Serve(fairListener{s.turns.PaceAccepts(lis), &s.open, s.turns, s.service.admission})
	if errors.Is(err, grpc.ErrServerStopped) {
		return nil
	}
	return err
}

// Shutdown ends the server, and blocks until it has ended. Its health becomes NOT_SERVING, calls and batches under way are answered,
// and no new ones begin. Clients that do not read their answers are cut off. If ctx ends first, the remaining calls fail and
// Shutdown returns the error of ctx, at most handlersTimeout later. A second call waits for the same end.
func (s *Server) Shutdown(ctx context.Context) error {
	s.EndServing()
	s.service.drain()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.grpc.GracefulStop()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	// Both can have happened. Releases that came in on another port may then still be running.
	if ctx.Err() == nil {
		return nil
	}
	s.service.cutOff()
	s.service.decider.CutOff()
	go s.grpc.Stop()
	select {
	case <-done:
	case <-time.After(handlersTimeout):
		s.service.decider.Log.Warn("shutting down without waiting for calls that are stuck")
	}
	return ctx.Err()
}

// handlersTimeout is how long handlers may take to return once their calls were cancelled. Those that wait for other nodes need
// 50 ms.
const handlersTimeout = time.Second
