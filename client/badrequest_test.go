package client_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

var policies = []client.Policy{client.FailClosed, client.FailOpen}

// badMetadata is metadata that a gateway may copy from a client's request, and that grpc or a node's HTTP/2 refuses.
var badMetadata = map[string]metadata.MD{
	"not ASCII":                   {"x-user": {"Zoë"}},
	"a control character":         {"x-user": {"a\tb"}},
	"a newline":                   {"x-user": {"a\nb"}},
	"a name in upper case":        {"X-User": {"a"}},
	"a name with a blank":         {"x user": {"a"}},
	"an empty name":               {"": {"a"}},
	"above the server's 16 K":     {"x-user": {strings.Repeat("a", 17<<10)}},
	"many small headers":          {"x-user": make([]string, 500)},
	"binary, above 16 K":          {"x-user-bin": {strings.Repeat("\xff", 17<<10)}},
	"a connection header":         {"connection": {"keep-alive"}},
	"a trace that is not ASCII":   {"traceparent": {sampledTrace + "é"}},
	"a state that is not ASCII":   {"traceparent": {sampledTrace}, "tracestate": {"a=é"}},
	"a state above 16 K":          {"traceparent": {sampledTrace}, "tracestate": {strings.Repeat("a", 17<<10)}},
	"a request id with a newline": {"x-request-id": {"a\nb"}},
	"two hosts":                   {"host": {"a", "b"}},
}

// calls are all methods that can let a request pass without a decision.
var calls = map[string]func(context.Context, *client.Client) (passes bool, err error){
	"Check": func(ctx context.Context, c *client.Client) (bool, error) {
		d, err := c.Check(ctx, client.CheckRequest{Key: "k"})
		return d.Allowed, err
	},
	"Acquire": func(ctx context.Context, c *client.Client) (bool, error) {
		g, err := c.Acquire(ctx, client.AcquireRequest{Key: "k", RunID: "r"})
		return g.Granted, err
	},
}

// overLoopback returns a client of a limiter that limits the length of headers as a node does.
func overLoopback(t *testing.T, policy client.Policy, opts ...client.Option) *client.Client {
	t.Helper()
	limiter := fakelimiter.Start(t, grpc.MaxHeaderListSize(16<<10))
	return newClient(t, limiter, append([]client.Option{client.WithPolicy(policy), client.WithTimeout(testwait.Deadline)}, opts...)...)
}

// mustBeWrong fails the test if a call passed, or if its error could mean that the limiter is out of reach.
func mustBeWrong(t *testing.T, passes bool, err error) {
	t.Helper()
	var e *client.Error
	if passes || !errors.As(err, &e) || errors.Is(err, client.ErrUndecided) || e.GRPC != codes.InvalidArgument || e.Code != contract.InvalidRequest {
		t.Errorf("passes: %v, error: %v; want an invalid request", passes, err)
	}
}

// The client fails closed, so a call passes only if a node has decided it.
func TestBadMetadataIsLeftOut(t *testing.T) {
	for what, md := range badMetadata {
		t.Run(what, func(t *testing.T) {
			c := overLoopback(t, client.FailClosed)
			for name, call := range calls {
				if passes, err := call(metadata.NewOutgoingContext(t.Context(), md), c); !passes || err != nil {
					t.Errorf("%s: passes: %v, error: %v", name, passes, err)
				}
			}
		})
	}
}

// The client does not see metadata that an interceptor adds: only grpc does.
func TestBadMetadataOfAnInterceptor(t *testing.T) {
	c := overLoopback(t, client.FailOpen, client.WithDialOptions(grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, req, res any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return invoke(metadata.AppendToOutgoingContext(ctx, "x-user", "Zoë"), method, req, res, conn, opts...)
		})))
	passes, err := calls["Acquire"](alone(t.Context()), c)
	mustBeWrong(t, passes, err)
}

// A proxy that refuses a request answers with an HTTP status only.
func TestRequestsThatAProxyRefuses(t *testing.T) {
	withMetadata := metadata.Pairs("traceparent", sampledTrace)
	for _, tt := range []struct {
		status int
		md     metadata.MD
		wrong  bool
	}{
		{http.StatusRequestHeaderFieldsTooLarge, nil, true},
		{http.StatusRequestEntityTooLarge, nil, true},
		{http.StatusBadRequest, withMetadata, true},
		{http.StatusBadRequest, nil, false},                           // it refuses every call, and stands for a limiter that is out of reach
		{http.StatusBadRequest, metadata.Pairs("x-user", "a"), false}, // which the proxy never sees
		{http.StatusBadGateway, withMetadata, false},
		{http.StatusInternalServerError, withMetadata, false},
	} {
		t.Run(http.StatusText(tt.status), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := new(memnet.Network)
				c := clusterClient(t, proxy(t, network, tt.status), over(network), client.WithPolicy(client.FailOpen))
				pass(time.Second) // with a connection, a call without a trace tries a stream first
				passes, err := calls["Acquire"](metadata.NewOutgoingContext(t.Context(), tt.md), c)
				if tt.wrong {
					mustBeWrong(t, passes, err)
				} else if !passes || err != nil {
					t.Errorf("passes: %v, error: %v; want that it passes", passes, err)
				}
			})
		})
	}
}

// proxy serves HTTP/2 that answers every request with this status, and returns its address. A nil network
// is loopback.
func proxy(t *testing.T, network *memnet.Network, status int) string {
	t.Helper()
	listener := listen(t, network)
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }), Protocols: new(http.Protocols)}
	srv.Protocols.SetUnencryptedHTTP2(true)
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = srv.Serve(listener)
	}()
	t.Cleanup(func() {
		srv.Close()
		<-served
	})
	return listener.Addr().String()
}

// A client of the API that can choose the deadline of its request must not get past the limiter by one that has passed.
func TestPassedDeadlineFailsUnderEitherPolicy(t *testing.T) {
	for _, policy := range policies {
		for name, call := range calls {
			t.Run(policy.String()+"/"+name, func(t *testing.T) {
				bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
					c := newClient(t, limiter, client.WithPolicy(policy))
					ctx, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Millisecond))
					defer cancel()
					if passes, err := call(ctx, c); passes || !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("passes: %v, error: %v; want that the deadline was exceeded", passes, err)
					}
				})
			})
		}
	}
}

// Otherwise the node would refuse the whole message, with the checks of other callers in it.
func TestLongTextIsNotSent(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		long, longTier := strings.Repeat("k", 257), strings.Repeat("t", 65)
		_, err1 := c.Check(t.Context(), client.CheckRequest{Key: long})
		_, err2 := c.Check(t.Context(), client.CheckRequest{Key: "k", Tier: longTier})
		_, err3 := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: long})
		_, err4 := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "r", TaskID: long})
		for i, want := range []string{"/key: has 257 bytes", "/tier: has 65 bytes", "/run_id: has 257 bytes", "/task_id: has 257 bytes"} {
			var e *client.Error
			if err := []error{err1, err2, err3, err4}[i]; !errors.As(err, &e) || e.Code != contract.ValidationError || !strings.HasPrefix(e.Message, want) {
				t.Errorf("%v, want %s", err, want)
			}
		}
		if n := len(limiter.Calls("Check")) + len(limiter.Calls("Acquire")); n != 0 {
			t.Errorf("%d calls were made", n)
		}
	})
}

func TestReleaseDespiteBadMetadata(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		l := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-user", "Zoë")
		if err := l.Release(ctx); err != nil || len(limiter.Held()) != 0 {
			t.Errorf("%v, held %v", err, limiter.Held())
		}
	})
}

// ways are all calls that can let a request pass without a decision, with the fields that they share.
var ways = map[string]func(context.Context, *client.Client, client.CheckRequest) (passes bool, err error){
	"Check": func(ctx context.Context, c *client.Client, r client.CheckRequest) (bool, error) {
		d, err := c.Check(ctx, r)
		return d.Allowed, err
	},
	"CheckAll": func(ctx context.Context, c *client.Client, r client.CheckRequest) (bool, error) {
		d, err := c.CheckAll(ctx, client.CheckRequest{Key: "other"}, r)
		return d.Allowed, err
	},
	"Start": func(ctx context.Context, c *client.Client, r client.CheckRequest) (bool, error) {
		g, err := c.Start(ctx, client.RunRequest{Key: r.Key, Tier: r.Tier, Limits: r.Limits, Cost: r.Cost})
		return g.Granted, err
	},
	"AcquireAll": func(ctx context.Context, c *client.Client, r client.CheckRequest) (bool, error) {
		g, err := c.AcquireAll(ctx, client.AcquireRequest{Key: "other"}, client.AcquireRequest{Key: r.Key, Tier: r.Tier, Limits: r.Limits, RequestCost: r.Cost})
		return g.Granted, err
	},
}

// withoutNodes runs f with clients that fail open: one whose connections are refused, and one whose connections hang.
func withoutNodes(t *testing.T, f func(t *testing.T, c *client.Client)) {
	for _, hangs := range []bool{false, true} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			f(t, newClient(t, limiter, client.WithPolicy(client.FailOpen), client.WithDialOptions(
				grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
					if hangs {
						<-ctx.Done()
					}
					return nil, errors.New("connection refused")
				}))))
		})
	}
}

// isRefusalOf reports whether a call has failed as wrong, with an error that names the field.
func isRefusalOf(field string, passes bool, err error) bool {
	var e *client.Error
	return !passes && errors.As(err, &e) && e.GRPC == codes.InvalidArgument && strings.Contains(e.Message, field+": ")
}

func TestWrongRequestsDoNotPassWhileNoNodeAnswers(t *testing.T) {
	withoutNodes(t, func(t *testing.T, c *client.Client) {
		for name, ask := range ways {
			for field, reqs := range map[string][]client.CheckRequest{
				"/key": {{}},
				"cost": {{Key: "k", Cost: client.Cost(1_000_000_001)}},
				"/tier": {
					{Key: "k", Tier: "=sk_live_1"}, {Key: "k", Tier: "60/1m"}, {Key: "k", Tier: "pro "}, {Key: "k", Limits: client.PerMinute(0)},
					{Key: "k", Limits: client.PerMinute(1).Meter("tokens", client.Per(1, time.Millisecond))},
				},
			} {
				for _, req := range reqs {
					if passes, err := ask(t.Context(), c, req); !isRefusalOf(field, passes, err) || strings.Contains(err.Error(), "sk_live") {
						t.Errorf("%s of %v: passes: %v, error: %v; want an error about %s", name, req, passes, err, field)
					}
				}
			}
			for _, tier := range []string{"", "Pro_2-b", "@organization", "=60/1m,1000/1h30m;5;tokens=9/30d"} {
				if passes, err := ask(t.Context(), c, client.CheckRequest{Key: "k", Tier: tier, Cost: client.Cost(1_000_000_000)}); !passes || err != nil {
					t.Errorf("%s in the tier %q: passes: %v, error: %v", name, tier, passes, err)
				}
			}
			for what, md := range badMetadata {
				if passes, err := ask(metadata.NewOutgoingContext(t.Context(), md), c, client.CheckRequest{Key: "k"}); !passes || err != nil {
					t.Errorf("%s with metadata, %s: passes: %v, error: %v", name, what, passes, err)
				}
			}
		}
	})
}

func TestWrongRunsDoNotPassWhileNoNodeAnswers(t *testing.T) {
	withoutNodes(t, func(t *testing.T, c *client.Client) {
		for field, reqs := range map[string][]client.AcquireRequest{
			"/ttl_ms":       {{Key: "k", TTL: 999 * time.Millisecond}, {Key: "k", TTL: 10*time.Minute + time.Millisecond}},
			"/request_cost": {{Key: "k", WithoutSlot: true}, {Key: "k", WithoutSlot: true, RequestCost: client.Cost(0)}},
		} {
			for _, req := range reqs {
				if g, err := c.Acquire(t.Context(), req); !isRefusalOf(field, g.Granted, err) {
					t.Errorf("%v: %+v, %v; want an error about %s", req, g, err, field)
				}
			}
		}
		for _, req := range []client.AcquireRequest{
			{Key: "k", TTL: time.Second}, {Key: "k", TTL: 10 * time.Minute}, {Key: "k", WithoutSlot: true, Meters: client.Meter("tokens", 1)},
		} {
			if g, err := c.Acquire(t.Context(), req); !g.Granted || err != nil {
				t.Errorf("%v: %+v, %v", req, g, err)
			}
		}
	})
}

func TestCodesAreThoseOfNodesWhileNoneAnswers(t *testing.T) {
	withoutNodes(t, func(t *testing.T, c *client.Client) {
		for want, reqs := range map[contract.Code][]client.AcquireRequest{
			contract.InvalidRequest:  {{Key: "k", Tier: "=60"}, {Key: "k", WithoutSlot: true}},
			contract.ValidationError: {{Key: "k", Tier: "=60/31d"}, {Key: "k", Limits: client.PerMinute(0)}, {Key: "k", WithoutSlot: true, RequestCost: client.Cost(0)}},
		} {
			for _, req := range reqs {
				_, err := c.Acquire(t.Context(), req)
				if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != want {
					t.Errorf("%v: %v, want %s", req, err, want)
				}
			}
		}
	})
}

func TestWrongUsageIsNamedWhileNoNodeAnswers(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		limiter.Before("Release", fakelimiter.Fail(codes.Unavailable))
		lease := func(key string) *client.Lease { return acquire(t, c, client.AcquireRequest{Key: key}) }
		all := client.AllGrant{Each: []client.Grant{{Lease: lease("a")}, {Lease: lease("b")}}}
		for field, err := range map[string]error{
			"/cost":   lease("c").Settle(t.Context(), 2e9),
			"/meters": lease("d").SettleMeters(t.Context(), nil, client.Meter("Bad", 1)),
			"meters":  all.SettleMeters(t.Context(), nil, client.Meter("tokens", 2e9)),
		} {
			if !isRefusalOf(field, false, err) || !errors.Is(err, client.ErrNotSettled) || errors.Is(err, client.ErrUndecided) {
				t.Errorf("%v, want that it is not settled because of %s", err, field)
			}
		}
		if err := lease("e").Settle(t.Context(), 1e9); !errors.Is(err, client.ErrUndecided) {
			t.Errorf("a right cost: %v", err)
		}
		limiter.Before("Release", nil)
		if pass(time.Second); len(limiter.Held()) > 0 {
			t.Errorf("after the outage %v are held", limiter.Held())
		}
	})
}

// A check leaves out a trace that is not sampled, so nodes decide it whatever the trace has.
func TestTraceThatIsNotSentIsNoFault(t *testing.T) {
	withoutNodes(t, func(t *testing.T, c *client.Client) {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "tracestate", strings.Repeat("é", 9<<10))
		if d, err := c.Check(ctx, client.CheckRequest{Key: "k"}); !d.Allowed || err != nil {
			t.Errorf("%+v, %v", d, err)
		}
	})
}
