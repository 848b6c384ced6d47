//go:build gateways

package gateways_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

const (
	suspended  = "sk_live_suspended"
	large      = "sk_live_large"             // a key of the tier enterprise
	daily      = "sk_live_daily"             // a key with one request a day
	routeToken = "a-line-of-http-token-file" // stands in the files for the token of the HTTP port
)

// now is when the node's clock, which stands still, says it is.
var now = time.Unix(1_800_000_000, 0)

// startNode starts a node with two requests a minute, and one run, for each key; 100 in the tier enterprise.
func startNode(t *testing.T, change ...func(*server.Config)) *server.Node {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers:
  free: {windows: [{limit: 2, per: 1m}], concurrent: 1, meters: {search: [{limit: 1, per: 1m}]}}
  enterprise: {windows: [{limit: 100, per: 1m}], concurrent: 1, meters: {search: unlimited}}
  daily: {windows: [{limit: 1, per: 1d}], concurrent: none, meters: {search: unlimited}}
default_tier: free
keys:
  - {sha256: "%s", status: suspended}
  - {sha256: "%s", tier: enterprise}
  - {sha256: "%s", tier: daily}
`, policy.HashKey(suspended), policy.HashKey(large), policy.HashKey(daily)))
	if err != nil {
		t.Fatal(err)
	}
	c := server.Config{
		GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", HTTPFields: true, EnvoyRateLimit: true, EnvoyAuthz: true,
		Policy: p, MaxKeys: 10_000, Log: slog.New(slog.DiscardHandler),
		Clock: func() (limiter.Instant, time.Time) { return limiter.Instant(100 * 24 * time.Hour), now },
	}
	for _, f := range change {
		f(&c)
	}
	node, err := server.Start(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := node.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return node
}

// before returns the setup of a gateway whose three nodes are all the same limiter.
func before(grpc, http, api string) setup {
	return setup{grpc: [3]string{grpc, grpc, grpc}, http: [3]string{http, http, http}, api: api}
}

// A strange limiter seems alive, and decides nothing.
type strangeLimiter struct {
	grpcAt, httpAt string
	does           atomic.Int32 // an HTTP status that it answers with; hangs: it does not answer
	asked          atomic.Int32 // how often
	waiting, most  atomic.Int32 // callers that wait while it hangs: now, and at most
	stop           func()       // closes its ports
}

const hangs = 0

func startStrangeLimiter(t *testing.T) *strangeLimiter {
	t.Helper()
	s := new(strangeLimiter)
	ended, end := context.WithCancel(context.Background())

	httpLis := listen(t)
	web := &http.Server{ReadHeaderTimeout: testwait.Deadline, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch does := int(s.does.Load()); {
		case !isCheck(r): // /readyz
		case does == hangs:
			s.hang(ended, r.Context())
		default:
			s.asked.Add(1)
			w.WriteHeader(does)
			io.WriteString(w, "not for the client")
		}
	})}
	go func() { _ = web.Serve(httpLis) }()

	grpcLis := listen(t)
	rpc := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		switch s.does.Load() {
		case hangs:
			s.hang(ended, stream.Context())
			return stream.Context().Err()
		case http.StatusUnauthorized:
			return status.Error(codes.Unauthenticated, "not for the client")
		case http.StatusForbidden:
			return status.Error(codes.PermissionDenied, "not for the client")
		}
		s.asked.Add(1)
		return status.Error(codes.Unavailable, "not for the client")
	}))
	healthpb.RegisterHealthServer(rpc, health.NewServer())
	go func() { _ = rpc.Serve(grpcLis) }()

	s.grpcAt, s.httpAt = grpcLis.Addr().String(), httpLis.Addr().String()
	s.stop = func() {
		end()
		_ = web.Close()
		rpc.Stop()
	}
	t.Cleanup(s.stop)
	return s
}

// hang returns when a caller waits no longer, or the limiter has ended.
func (s *strangeLimiter) hang(ended, caller context.Context) {
	for now, most := s.waiting.Add(1), s.most.Load(); now > most && !s.most.CompareAndSwap(most, now); {
		most = s.most.Load()
	}
	defer s.waiting.Add(-1)
	select {
	case <-ended.Done():
	case <-caller.Done():
	}
}

func isCheck(r *http.Request) bool {
	return r.URL.Path == "/v1/auth" || r.URL.Path == "/v1/idempotent-auth"
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return lis
}

// freeAddress returns an address of 127.0.0.1 where nothing listens, by TCP or UDP. The system gives its port to no connection or
// listener without a port of its own, so it stays free until the caller uses it.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 1000 {
		at := fmt.Sprintf("127.0.0.1:%d", 20_000+nextPort.Add(1)%10_000)
		lis, err := net.Listen("tcp", at)
		if err != nil {
			continue
		}
		lis.Close()
		packets, err := net.ListenPacket("udp", at)
		if err != nil {
			continue
		}
		packets.Close()
		return at
	}
	t.Fatal("no port is free")
	return ""
}

var nextPort atomic.Int64

func init() { nextPort.Store(int64(os.Getpid() * 97 % 10_000)) } // apart from other tests that run now
