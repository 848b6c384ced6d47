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

// Config is the configuration of a Server. Fields are required unless they say what nil means.
type Config struct {
	Node       string // the name of the node that answers
	Partitions int    // of the cluster
	Cluster    Cluster
	Hasher     limiter.Hasher
	Policy     *policy.Policy // until SetPolicy replaces it
	Log        *slog.Logger
	Metrics    http.Handler            // serves /metrics; nil: there is no such page
	Page       statusz.Node            // this node's part of the status page
	NotReady   func() string           // returns why the node is not ready for calls, "" if it is
	Health     healthgrpc.HealthServer // follows NotReady; nil: there is no such service
	Guard      *secure.Guard           // authenticates clients; nil or without credentials: only this machine is served
	Lookups    *lookup.Cache           // asks the application
	Replicas   bool                    // nodes are replaced under new names, so one that vanished is missed only until another starts

	// Admit is cluster.Node.AdmitRelease.
	Admit func(release string, cancel bool) error

	// Register adds further services. It may be nil.
	Register func(grpc.ServiceRegistrar)
}

// A Server serves operators on one port: gRPC, with health and reflection, and HTTP. Its methods are safe for concurrent use.
type Server struct {
	service  *service
	grpc     *grpc.Server
	http     *http.Server
	mux      routes.Mux
	draining context.Context // ends when the server shuts down
	drain    context.CancelFunc
}

// NewServer returns a Server. It accepts connections once you call [Server.Serve]. End it with [Server.Shutdown].
func NewServer(c Config) *Server {
	s := &Server{service: &service{Config: c}}
	s.draining, s.drain = context.WithCancel(context.Background())
	guard := guard{log: c.Log}
	s.grpc = grpc.NewServer(grpc.MaxRecvMsgSize(maxMessage), grpc.ChainUnaryInterceptor(guard.unary, recheckToken), grpc.StreamInterceptor(s.endStream))
	s.SetPolicy(c.Policy)
	adminv1.RegisterAdminServiceServer(s.grpc, s.service)
	adminv1.RegisterUsageAdminServiceServer(s.grpc, s.service)
	adminv1.RegisterCountsAdminServiceServer(s.grpc, s.service)
	adminv1.RegisterUpgradeAdminServiceServer(s.grpc, s.service)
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
	s.protect()
	s.http.Handler = httpbody.Handler(limitBodyTime(s.http.Handler))
	return s
}

// protect makes the port serve only callers with credentials, or only this machine if it has none.
func (s *Server) protect() {
	checks := []string{
		probes.Live, probes.Ready, probes.Healthcheck,
		healthgrpc.Health_Check_FullMethodName, healthgrpc.Health_List_FullMethodName, healthgrpc.Health_Watch_FullMethodName,
	}
	securehttp.Protect(s.http, s.service.Guard, autherror.Write, checks...)
	securehttp.KeepLocal(s.http, s.service.Guard, autherror.Write, slices.Concat(checks, []string{probes.Metrics})...)
	securehttp.AllowLogin(s.http, s.service.Guard, statusz.Path, "/")
}

// Services returns the gRPC services that the port serves.
func (s *Server) Services() map[string]grpc.ServiceInfo { return s.grpc.GetServiceInfo() }

// Patterns returns the HTTP routes that the port serves, in the form of [http.ServeMux].
func (s *Server) Patterns() []string { return s.mux.Patterns }

// SetPolicy replaces the policy by which later requests resolve tiers.
func (s *Server) SetPolicy(p *policy.Policy) {
	s.service.names.Store(&names{p, s.service.Hasher, nameindex.Organizations(p, s.service.Hasher)})
}

// Serve accepts connections on lis until Shutdown is called, and then returns nil. It closes lis.
func (s *Server) Serve(lis net.Listener) error {
	return securehttp.Serve(s.http, s.service.Guard, httpbody.Listen(lis))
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

// service implements the services of the admin API. The files of this package are named for its methods.
type service struct {
	adminv1.UnimplementedAdminServiceServer
	adminv1.UnimplementedUsageAdminServiceServer
	adminv1.UnimplementedCountsAdminServiceServer
	adminv1.UnimplementedUpgradeAdminServiceServer
	Config
	names atomic.Pointer[names] // with the current policy
}
