package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/reflection"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securehttp"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/internal/web/probes"
	"github.com/overten/sluice/internal/web/routes"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/autherror"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/internal/nameindex"
	"github.com/overten/sluice/server/internal/statusz"
)

// Limits of what one client can make the node keep in memory.
const (
	maxMessage = 64 << 10 // bytes of a request
	maxStreams = 64       // concurrent calls of one connection
	maxHeader  = 16 << 10 // bytes of a request's header

	bodyTime = 10 * time.Second // to read the body of a request that is not gRPC
)

// Config is the configuration of a Server. All fields up to Log are required.
type Config struct {
	Node       string // the name of the node that answers
	Partitions int    // of the cluster
	Cluster    Cluster
	Hasher     limiter.Hasher
	Policy     *policy.Policy // until SetPolicy replaces it
	Log        *slog.Logger
	Metrics    http.Handler            // serves /metrics; nil: there is no such page
	Page       *statusz.Node           // this node's part of the status page; nil: there is no such page
	NotReady   func() string           // returns why the node is not ready for calls, "" if it is. nil: always ready
	Health     healthgrpc.HealthServer // follows NotReady; nil: there is no such service
	Forget     Forgetter               // required
	Guard      *secure.Guard           // authenticates clients; nil or without credentials: only this machine is served
	Lookups    *lookup.Cache           // asks the application; nil: only the nodes' cached answers are known
	Usage      UsageSetter             // nil: there is no UsageAdminService
	Replicas   bool                    // nodes are replaced under new names, so one that vanished is missed only until another starts

	ReadUsage UsageReader // nil: Inspect shows no usage for a customer whose tier is not known
	// AwaitedDisks returns the nodes whose disks the cluster is waiting for, which Forget also accepts. It may be nil.
	AwaitedDisks func(ctx context.Context) []string
	// AcceptCounts is the method of operator.Operator. nil: there is no CountsAdminService.
	AcceptCounts func(ctx context.Context) error
	// AdmitRelease is the method of cluster.Node. nil: there is no UpgradeAdminService.
	AdmitRelease func(release string, cancel bool) error
	// Register adds further services. It may be nil.
	Register func(grpc.ServiceRegistrar)
}

// A Server serves operators on one port: gRPC, with health and reflection, and HTTP. Its methods are safe for concurrent use.
type Server struct {
	guard    *secure.Guard // see Config
	service  *service
	grpc     *grpc.Server
	http     *http.Server
	mux      routes.Mux
	draining context.Context // ends when the server shuts down
	drain    context.CancelFunc
}

// NewServer returns a Server. It accepts connections once you call [Server.Serve]. End it with [Server.Shutdown].
func NewServer(c Config) *Server {
	s := &Server{guard: c.Guard}
	s.draining, s.drain = context.WithCancel(context.Background())
	guard := guard{log: c.Log}
	s.grpc = grpc.NewServer(grpc.MaxRecvMsgSize(maxMessage), grpc.ChainUnaryInterceptor(guard.unary, recheckToken), grpc.StreamInterceptor(s.endStream))
	s.service = &service{node: c.Node, partitions: c.Partitions, cluster: c.Cluster, hasher: c.Hasher, log: c.Log, forget: c.Forget, replicas: c.Replicas, lookups: c.Lookups}
	s.service.awaitedDisks = c.AwaitedDisks
	if s.service.notReady = c.NotReady; c.NotReady == nil {
		s.service.notReady = func() string { return "" }
	}
	s.service.readUsage = c.ReadUsage
	s.SetPolicy(c.Policy)
	adminv1.RegisterAdminServiceServer(s.grpc, s.service)
	if c.Usage != nil {
		adminv1.RegisterUsageAdminServiceServer(s.grpc, &usageService{admin: s.service, counts: c.Usage})
	}
	if c.AcceptCounts != nil {
		adminv1.RegisterCountsAdminServiceServer(s.grpc, &countsService{admin: s.service, accept: c.AcceptCounts})
	}
	if c.AdmitRelease != nil {
		adminv1.RegisterUpgradeAdminServiceServer(s.grpc, &upgradeService{admit: c.AdmitRelease})
	}
	if c.Register != nil {
		c.Register(s.grpc)
	}
	if c.Health != nil {
		healthgrpc.RegisterHealthServer(s.grpc, c.Health)
	}
	reflection.Register(s.grpc)
	s.http = &http.Server{
		Handler: s.splitGRPC(s.pages(&c, guard)), Protocols: new(http.Protocols), MaxHeaderBytes: maxHeader,
		ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 5 * time.Minute,
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: maxStreams, SendPingTimeout: time.Minute, PingTimeout: 20 * time.Second},
		ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug), // these are mistakes of clients
	}
	s.http.Protocols.SetHTTP1(true)
	s.http.Protocols.SetHTTP2(true)
	s.http.Protocols.SetUnencryptedHTTP2(true)
	s.protect(c.Page != nil)
	s.http.Handler = httpbody.Handler(limitBodyTime(s.http.Handler))
	return s
}

// protect makes the port serve only callers with credentials, or only this machine if it has none.
func (s *Server) protect(hasPage bool) {
	checks := []string{
		probes.Live, probes.Ready, probes.Healthcheck,
		healthgrpc.Health_Check_FullMethodName, healthgrpc.Health_List_FullMethodName, healthgrpc.Health_Watch_FullMethodName,
	}
	securehttp.Protect(s.http, s.guard, autherror.Write, checks...)
	securehttp.KeepLocal(s.http, s.guard, autherror.Write, slices.Concat(checks, []string{probes.Metrics})...)
	if hasPage {
		securehttp.AllowLogin(s.http, s.guard, statusz.Path, "/")
	}
}

// Services returns the gRPC services that the port serves.
func (s *Server) Services() map[string]grpc.ServiceInfo { return s.grpc.GetServiceInfo() }

// Patterns returns the HTTP routes that the port serves, in the form of [http.ServeMux].
func (s *Server) Patterns() []string { return s.mux.Patterns }

// SetPolicy replaces the policy by which later requests resolve tiers.
func (s *Server) SetPolicy(p *policy.Policy) {
	s.service.names.Store(&names{p, s.service.hasher, nameindex.Organizations(p, s.service.hasher)})
}

// Serve accepts connections on lis until Shutdown is called, and then returns nil. It closes lis.
func (s *Server) Serve(lis net.Listener) error {
	return securehttp.Serve(s.http, s.guard, httpbody.Listen(lis))
}

// endStream is a gRPC interceptor that ends a stream when its token is removed or the server shuts down. A tool that keeps
// one of health or reflection open would delay each shutdown until its deadline.
func (s *Server) endStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	ended := make(chan error, 1)
	go func() { ended <- handle(srv, stream) }()
	select {
	case err := <-ended:
		return err
	case <-s.draining.Done():
		return rpcerror.Unavailable("the node is shutting down")
	case err := <-revoked(stream.Context(), info.FullMethod):
		return autherror.Status(err)
	}
}

// Shutdown stops accepting calls, and blocks until those under way are answered. If ctx ends first, Shutdown closes
// their connections and returns the error of ctx. Profiles and streams end at once. Further calls wait for the same
// end.
func (s *Server) Shutdown(ctx context.Context) error {
	s.drain()
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	s.grpc.Stop()
	return err
}

// service implements AdminService. The files of this package are named for its methods.
type service struct {
	adminv1.UnimplementedAdminServiceServer
	node       string
	partitions int
	cluster    Cluster
	hasher     limiter.Hasher
	names      atomic.Pointer[names] // with the policy
	log        *slog.Logger
	notReady   func() string // see Config
	forget     Forgetter     // see Config
	replicas   bool          // see Config
	lookups    *lookup.Cache // see Config
	readUsage  UsageReader   // see Config

	awaitedDisks func(ctx context.Context) []string // see Config
}
