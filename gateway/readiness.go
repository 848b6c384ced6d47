package gateway

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/internal/socket/address"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	attemptTimeout = 2 * time.Second // leaves a busy machine time for a TLS handshake
	attemptPause   = time.Second     // after an attempt that has failed at once
)

// Readiness decides when a new gateway may get requests. Rollouts wait for it, so a gateway with
// wrong settings can't replace those that work. A gateway is ready after the first of these events:
//
//   - A node that can make decisions accepts it.
//   - Limiting is off.
//   - It fails open, and its first attempt has ended without a rejection.
//
// It then stays ready. Otherwise an outage of the nodes would remove all gateways from the load balancer.
type Readiness struct {
	UsesTLS bool // in calls to the nodes

	ready atomic.Bool

	mu        sync.Mutex
	why       string // for /readyz; "" during the first attempt
	rejection string // gRPC's error for a failed TLS handshake with any node
}

// attemptKey marks the context of an attempt's calls.
type attemptKey struct{}

// ClientOption must be passed to the gateway's client. It lets r see the result from each node, of
// which the client returns only the last.
func (r *Readiness) ClientOption() client.Option {
	return client.WithDialOptions(grpc.WithChainUnaryInterceptor(r.intercept))
}

func (r *Readiness) intercept(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	err := next(ctx, method, req, reply, conn, options...)
	if method != sluicev1.RateLimiterService_CheckBatch_FullMethodName || ctx.Value(attemptKey{}) == nil {
		return err
	}
	if err == nil {
		return checkHealth(ctx, conn)
	}
	if message := status.Convert(err).Message(); r.UsesTLS && address.IsTLSRejection(message) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.rejection = message
	}
	return err
}

// checkHealth returns an error if the node says that it can't make decisions, as while it joins its
// cluster. A failed check is no error, because a proxy may forward only the limiter's calls.
func checkHealth(ctx context.Context, conn *grpc.ClientConn) error {
	health, err := healthgrpc.NewHealthClient(conn).Check(ctx, new(healthgrpc.HealthCheckRequest))
	if health.GetStatus() == healthgrpc.HealthCheckResponse_NOT_SERVING || err != nil && ctx.Err() != nil {
		return status.Error(codes.Unavailable, "the node is not ready: run sluice status to see why")
	}
	return nil
}

// NotReady returns why g should get no new requests, or "" if it is ready.
func (r *Readiness) NotReady(g *Gateway) string {
	if g.rules.Load().LimitingOff {
		r.ready.Store(true)
	}
	switch {
	case g.ending.Load():
		return "draining"
	case r.ready.Load():
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.why == "" {
		return "connecting to the nodes"
	}
	return "no node has accepted this gateway: " + r.why
}

// Run calls the nodes until the gateway is ready or ctx ends. cfg is the configuration at the start.
func (r *Readiness) Run(ctx context.Context, limiter *client.Client, cfg *config.Config, log *slog.Logger) {
	r.ready.CompareAndSwap(false, cfg.LimitingOff)
	var warnings throttle.Set
	for first := true; ; first = false {
		pause := time.After(attemptPause)
		f := r.attempt(ctx, limiter)
		if ctx.Err() != nil {
			return
		}
		if f == nil {
			r.ready.Store(true)
			if !first {
				log.Info("this gateway has reached a node, and is now ready")
			}
			return
		}
		if first && cfg.Fail != client.FailClosed && !f.rejected {
			r.ready.Store(true)
		}
		r.setCause(f.cause)
		if warnings.Count(strconv.FormatBool(f.rejected), "", time.Now(), time.Minute) > 0 {
			log.Warn("this gateway cannot reach any node", "limiter", cfg.Limiter, "cause", f.cause,
				"meanwhile", f.effect(cfg), "remedy", f.remedy(), "ready", r.ready.Load())
		}
		if r.ready.Load() {
			return
		}
		select {
		case <-ctx.Done():
		case <-pause:
		}
	}
}

func (r *Readiness) setCause(why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.why = why
}

// A startFailure is why an attempt has failed.
type startFailure struct {
	err      *client.Error
	cause    string
	rejected bool // the gateway's settings are wrong, so waiting won't help
}

// attempt returns nil if a node that can make decisions accepts the gateway.
func (r *Readiness) attempt(ctx context.Context, limiter *client.Client) *startFailure {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, attemptKey{}, true), attemptTimeout)
	defer cancel()
	e, failed := errors.AsType[*client.Error](limiter.Ready(ctx))
	if !failed {
		return nil
	}
	r.mu.Lock()
	rejection := r.rejection
	r.rejection = ""
	r.mu.Unlock()
	switch {
	case errors.Is(e, address.ErrNeedsTLS):
		return &startFailure{e, "the node requires TLS, but this gateway doesn't use it: add --tls or --tls-ca, or use a port without TLS", true}
	case !errors.Is(e, client.ErrUndecided):
		return &startFailure{e, explainFailure(e.Message), true}
	case rejection != "":
		return &startFailure{e, explainFailure(rejection), true}
	case errors.Is(e, address.ErrClosedAtOnce):
		return &startFailure{e, address.ErrNoBackend.Error(), false}
	}
	return &startFailure{e, explainFailure(e.Message), false}
}

func explainFailure(message string) string {
	if problem := address.ConnectProblem(message); problem != "" {
		return problem
	}
	return message
}

// effect returns what happens to the requests that the gateway gets anyway.
func (f *startFailure) effect(cfg *config.Config) string {
	switch {
	case cfg.LimitingOff:
		return "limiting is off: requests are allowed without being counted"
	case !errors.Is(f.err, client.ErrUndecided):
		return "requests get 500"
	case cfg.Fail == client.FailClosed:
		return "the gateway fails closed: requests get 503"
	case cfg.Allowance != nil:
		return "requests within the fail-open allowance are allowed, and further requests get 503"
	}
	return "the gateway fails open: requests are allowed without being counted"
}

func (f *startFailure) remedy() string {
	if f.err.GRPC == codes.Unauthenticated || f.err.GRPC == codes.PermissionDenied {
		return "check that --token-file and the --tls-* flags match what the nodes require"
	}
	return "start a node with sluice serve, or set limiter in the --config file to a node's gRPC address. " +
		"If the node is running, check that the --tls-* flags match its TLS settings"
}
