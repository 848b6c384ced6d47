package envoy_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	suspended = "sk_live_suspended"
	limited   = `{"success":false,"error":"rate_limit_exceeded","message":"Too many requests. Please wait a moment and try again."}` + "\n"
	noSuchKey = `{"success":false,"error":"invalid_api_key","message":"The API key is missing, malformed or no longer valid."}` + "\n"
)

// A rig is a running node. Its clock stands still until wait is called.
type rig struct {
	conn   *grpc.ClientConn
	limits ratelimitv3.RateLimitServiceClient
	authz  authv3.AuthorizationClient

	mu   sync.Mutex
	past time.Duration
}

// wait advances the node's clock.
func (r *rig) wait(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.past += d
}

func start(t testing.TB, change func(*server.Config)) *rig {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers:
  free: {windows: [{limit: 2, per: 1m}], concurrent: 1}
  pro:  {windows: [{limit: 60, per: 1m}, {limit: 10, per: 1s}], concurrent: 2}
default_tier: free
keys:
  - {sha256: "%s", status: suspended}
`, policy.HashKey(suspended)))
	if err != nil {
		t.Fatal(err)
	}
	r := new(rig)
	c := server.Config{
		GRPC: "127.0.0.1:0", EnvoyRateLimit: true, EnvoyAuthz: true, Policy: p, MaxKeys: 1000, Log: slog.New(slog.DiscardHandler),
		Clock: func() (limiter.Instant, time.Time) {
			r.mu.Lock()
			defer r.mu.Unlock()
			return limiter.Instant(100 * 24 * time.Hour).Add(r.past), time.Unix(1_800_000_000, 0).Add(r.past)
		},
	}
	if change != nil {
		change(&c)
	}
	node, err := server.Start(c)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(node.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	r.conn = conn
	r.limits, r.authz = ratelimitv3.NewRateLimitServiceClient(conn), authv3.NewAuthorizationClient(conn)
	t.Cleanup(func() {
		conn.Close()
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := node.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return r
}

// With HTTPFields set, clients behind Envoy also get the headers of the IETF draft.
func TestIETFHeaders(t *testing.T) {
	r := start(t, func(c *server.Config) { c.HTTPFields = true })
	const want = `ratelimit="60s";a=1;w=60 ratelimit-policy="60s";q=2;w=60 `
	if h := headerLine(r.authorize(t, nil, "x-api-key", "a").GetOkResponse().GetResponseHeadersToAdd()); !strings.HasPrefix(h, want) {
		t.Errorf("external authorization: %q, want %q", h, want)
	}
	if got := brief(r.limit(t, 1, descriptor("api_key", "b"))); !strings.Contains(got, "\nratelimit: \"60s\";a=1;w=60\nratelimit-policy: \"60s\";q=2;w=60\n") {
		t.Errorf("rate limit service: %q", got)
	}
}

func TestHealthByEnvoysNames(t *testing.T) {
	for _, on := range []bool{true, false} {
		health := healthgrpc.NewHealthClient(start(t, func(c *server.Config) { c.EnvoyRateLimit, c.EnvoyAuthz = on, on }).conn)
		for _, name := range []string{"ratelimit", ratelimitv3.RateLimitService_ServiceDesc.ServiceName, authv3.Authorization_ServiceDesc.ServiceName} {
			resp, err := health.Check(t.Context(), &healthgrpc.HealthCheckRequest{Service: name})
			if on && resp.GetStatus() != healthgrpc.HealthCheckResponse_SERVING || !on && status.Code(err) != codes.NotFound {
				t.Errorf("%s, switched on: %t: %v, %v", name, on, resp, err)
			}
		}
	}
}

func TestEachServiceCanBeSwitchedOff(t *testing.T) {
	r := start(t, func(c *server.Config) { c.EnvoyRateLimit = false })
	if _, err := r.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{}); status.Code(err) != codes.Unimplemented {
		t.Errorf("rate limits: %v", err)
	}
	r.authorize(t, nil, "x-api-key", "a")
	r = start(t, func(c *server.Config) { c.EnvoyAuthz = false })
	if _, err := r.authz.Check(t.Context(), &authv3.CheckRequest{}); status.Code(err) != codes.Unimplemented {
		t.Errorf("authorization: %v", err)
	}
	r.limit(t, 0, descriptor("api_key", "a"))
}
