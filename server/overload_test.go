package server_test

import (
	"context"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/admission/admissiontest"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// A slowNode is one of two nodes in virtual time. It starts at most 800 calls a second.
type slowNode struct {
	*member
	cpu  *admissiontest.Node
	http *http.Client
}

func onSlowNode(t *testing.T, test func(*testing.T, *slowNode)) {
	onSlowNodeWith(t, func(*testing.T, *server.Config) {}, test)
}

func onSlowNodeWith(t *testing.T, change func(*testing.T, *server.Config), test func(*testing.T, *slowNode)) {
	shorttest.Skip(t)
	inBubble(t, func(t *testing.T) {
		p, err := policy.Parse([]byte(`{tiers: {t: {windows: [{limit: 100000, per: 1h}], concurrent: 5000}}, default_tier: t}`))
		if err != nil {
			t.Fatal(err)
		}
		n, c := &slowNode{cpu: admissiontest.New()}, newNodes(t)
		n.member = c.start("a", func(c *server.Config) {
			c.Policy, c.EnvoyRateLimit, c.EnvoyAuthz = p, true, true
			withProbes(c)
			server.SetAdmission(c, n.cpu.Controller)
			change(t, c)
		})
		c.start("b", func(c *server.Config) { c.Policy = p })
		transport := newTransport(t, nil)
		transport.MaxIdleConnsPerHost = 10_000
		transport.DialContext = dialAhead(t, n.HTTPAddr(), 2000)
		n.http = &http.Client{Transport: transport}
		n.cpu.SetRound(20 * time.Millisecond)
		test(t, n)
		n.cpu.SetRound(0)
		time.Sleep(time.Second)
	})
}

// dialAhead returns a dial function that first hands out connections that the node has already accepted.
// On the in-memory network, a node can't see how long a request has waited before that.
func dialAhead(t *testing.T, address string, count int) func(context.Context, string, string) (net.Conn, error) {
	dial, ready := dialer(t), make(chan net.Conn, count)
	for range count {
		conn, err := dial(t.Context(), address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		ready <- conn
	}
	close(ready)
	time.Sleep(time.Millisecond)
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		if conn, ok := <-ready; ok {
			return conn, nil
		}
		return dial(ctx, address)
	}
}

// surge makes 2,000 calls a second for two seconds. They must be served or rejected, and not time out.
func surge(t *testing.T, call func(ctx context.Context, i int) error) (served, rejected int) {
	var calls sync.WaitGroup
	var ok, overloaded atomic.Int64
	for i := range 4000 {
		time.Sleep(time.Second / 2000)
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
			defer cancel()
			switch err := call(ctx, i); {
			case err == nil:
				ok.Add(1)
			case rpcerror.IsOverloaded(err):
				overloaded.Add(1)
			default:
				t.Errorf("call %d: %v", i, err)
			}
		})
	}
	calls.Wait()
	return int(ok.Load()), int(overloaded.Load())
}

// take counts so many units for a key, and returns how many it has used.
func (n *slowNode) take(key string, cost uint32) int {
	resp, err := n.rpc.Check(n.t.Context(), &sluicev1.CheckRequest{Key: key, Cost: &cost})
	if err != nil {
		n.t.Fatal(err)
	}
	return int(resp.GetDecision().GetLimit() - resp.GetDecision().GetRemaining())
}

// exhaust uses up a key's limit, and has one more check denied.
func (n *slowNode) exhaust(key string) {
	n.take(key, 100_000)
	n.take(key, 1)
}

func (n *slowNode) shouldRateLimit(ctx context.Context, key string, cost uint32) error {
	_, err := ratelimitv3.NewRateLimitServiceClient(n.conn).ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
		Domain: "api", HitsAddend: cost,
		Descriptors: []*commonv3.RateLimitDescriptor{{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}}}},
	})
	return err
}

// send makes an HTTP request for a key. It returns a rejection as its gRPC error.
func (n *slowNode) send(method, path, key string) error {
	body := ""
	if method == http.MethodPost {
		body = `{"key": "` + key + `"}`
	}
	req, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.HTTPAddr()+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"X-Api-Key": {key}, "Content-Type": {"application/json"}}
	resp, err := n.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable && resp.Header.Get(httpauth.OverloadedHeader) == "1":
		return rpcerror.Overloaded()
	case resp.StatusCode >= http.StatusMultipleChoices:
		return status.Error(codes.Unknown, resp.Status)
	}
	return nil
}

// sum returns the sum of the node's metrics that match a pattern.
func (n *slowNode) sum(pattern string) (total int) {
	_, page := n.page("/metrics")
	for _, match := range regexp.MustCompile(`(?m)^`+pattern+` (\d+)$`).FindAllStringSubmatch(page, -1) {
		value, _ := strconv.Atoi(match[1])
		total += value
	}
	return total
}

func errorOnly[T any](_ T, err error) error { return err }

func TestAnOverloadedNodeCountsOnlyWhatItServes(t *testing.T) {
	const keys = 10
	for name, call := range map[string]func(ctx context.Context, n *slowNode, key, run string) error{
		"Check": func(ctx context.Context, n *slowNode, key, _ string) error {
			return errorOnly(n.rpc.Check(ctx, &sluicev1.CheckRequest{Key: key}))
		},
		"CheckAll": func(ctx context.Context, n *slowNode, key, _ string) error {
			return errorOnly(n.rpc.CheckAll(ctx, &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{{Key: key}, {Key: "other"}}}))
		},
		"Acquire": func(ctx context.Context, n *slowNode, key, run string) error {
			return errorOnly(n.rpc.Acquire(ctx, &sluicev1.AcquireRequest{Key: key, RunId: run, TtlMs: 60_000, RequestCost: new(uint32(1))}))
		},
		"Envoy's rate limit service": func(ctx context.Context, n *slowNode, key, _ string) error { return n.shouldRateLimit(ctx, key, 1) },
		"ext_authz": func(ctx context.Context, n *slowNode, key, _ string) error {
			request := &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: map[string]string{"x-api-key": key}}}
			return errorOnly(authv3.NewAuthorizationClient(n.conn).Check(ctx, &authv3.CheckRequest{Attributes: &authv3.AttributeContext{Request: request}}))
		},
		"auth": func(_ context.Context, n *slowNode, key, _ string) error {
			return n.send(http.MethodHead, "/v1/auth?wait=400ms", key)
		},
		"auth with a lease": func(_ context.Context, n *slowNode, key, _ string) error {
			return n.send(http.MethodGet, "/v1/auth?wait=400ms&lease=1&deny_status=403", key)
		},
		"JSON": func(_ context.Context, n *slowNode, key, _ string) error {
			return n.send(http.MethodPost, "/v1/check", key)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onSlowNode(t, func(t *testing.T, n *slowNode) {
				served, rejected := surge(t, func(ctx context.Context, i int) error { return call(ctx, n, key(i%keys), key(i)) })
				withCause, timed := n.sum(`sluice_admission_rejections_total\{.*\}`), n.sum(`sluice_call_duration_seconds_count\{.*\}`)
				if started := n.sum("sluice_admission_wait_duration_seconds_count"); withCause != rejected || timed != served || started != served {
					t.Errorf("the metrics have %d rejections, %d durations and %d waits", withCause, timed, started)
				}
				counted := 0
				for i := range keys {
					counted += n.take(key(i), 0)
				}
				if served < 600 || rejected == 0 || counted != served {
					t.Errorf("%d calls were served, %d rejected and %d counted", served, rejected, counted)
				}
			})
		})
	}
}

func TestTheMetricsShowTheQueueAndWhyItsCallsAreRejected(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		resume := n.cpu.Stall()
		queued := n.sum("sluice_admission_queued_calls")
		var calls sync.WaitGroup
		for i := range 100 {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{time.Second, time.Minute}[i%2])
				defer cancel()
				_, _ = n.rpc.Check(ctx, &sluicev1.CheckRequest{Key: key(i)})
			})
		}
		time.Sleep(900 * time.Millisecond)
		if got := n.sum("sluice_admission_queued_calls") - queued; got != 100 {
			t.Errorf("%d calls are queued, want 100", got)
		}
		resume()
		calls.Wait()
		n.expectMetrics(
			`sluice_admission_rejections_total{cause="queue_timeout",method="Check"} 50`, `sluice_overload_refusals_total{method="Check"} 50`,
			`sluice_admission_wait_duration_seconds_bucket{le="0.536870912"} 0`, `sluice_admission_wait_duration_seconds_count 50`,
			`sluice_calls_total{code="UNAVAILABLE",method="Check"} 50`, `sluice_admission_queued_calls 0`,
		)
	})
}

func TestLeasesAndHealthChecksDoNotQueue(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var leases []string
		for i := range 10 {
			grant, err := n.rpc.Acquire(ctx, &sluicev1.AcquireRequest{Key: key(i), RunId: "run", TtlMs: 60_000})
			if err != nil {
				t.Fatal(err)
			}
			leases = append(leases, grant.GetLeaseId())
		}
		defer n.cpu.Stall()()
		for _, id := range leases {
			renewed, err := n.rpc.Renew(ctx, &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: id, TtlMs: 60_000}}})
			if err != nil || renewed.GetResults()[0].GetError() != nil {
				t.Errorf("Renew: %v, %v", renewed, err)
			}
			if released, err := n.rpc.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: id}); !released.GetReleased() {
				t.Errorf("Release: %v, %v", released, err)
			}
		}
		for name, err := range map[string]error{
			"gRPC health":    errorOnly(healthv1.NewHealthClient(n.conn).Check(ctx, &healthv1.HealthCheckRequest{})),
			"an empty batch": errorOnly(n.rpc.CheckBatch(ctx, &sluicev1.CheckBatchRequest{})),
			"/readyz":        n.send(http.MethodGet, "/readyz", ""),
			"DELETE":         n.send(http.MethodDelete, "/v1/leases/"+leases[0], ""),
		} {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// Once the flood has used up the connection's streams, a renewal waits behind it in the client.
func TestALeaseOutlivesAPatientFloodOnItsConnection(t *testing.T) {
	for _, ttl := range []time.Duration{2 * time.Second, 4 * time.Second} {
		onSlowNode(t, func(t *testing.T, n *slowNode) {
			ttlMs := uint32(ttl.Milliseconds())
			grant, err := n.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "job", RunId: "run", TtlMs: ttlMs})
			if err != nil {
				t.Fatal(err)
			}
			var calls sync.WaitGroup
			defer calls.Wait()
			calls.Go(func() {
				for i := range 3000 * 4 {
					time.Sleep(time.Second / 3000)
					calls.Go(func() { _, _ = n.rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: key(i % 10)}) })
				}
			})
			renewal := &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: grant.GetLeaseId(), TtlMs: ttlMs}}}
			for began := time.Now(); time.Since(began) < 4*time.Second; {
				time.Sleep(ttl / 2)
				sent := time.Now()
				renewed, err := n.rpc.Renew(t.Context(), renewal)
				if took := time.Since(sent); err != nil || renewed.GetResults()[0].GetError() != nil || took >= ttl/2 {
					t.Errorf("with a TTL of %v, Renew returned %v, %v after %v", ttl, renewed, err, took)
				}
			}
		})
	}
}

// These leases only make the calls safe to retry, and are never renewed.
func TestABurstOfShortLeasesWithoutSlotsIsServed(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var calls sync.WaitGroup
		var failed atomic.Int64
		for i := range 2000 {
			calls.Go(func() {
				request := &sluicev1.AcquireRequest{Key: key(i % 10), RunId: key(i), TtlMs: 1000, RequestCost: new(uint32(1)), WithoutSlot: true}
				if errorOnly(n.rpc.Acquire(ctx, request)) != nil {
					failed.Add(1)
				}
			})
		}
		if calls.Wait(); failed.Load() > 0 {
			t.Errorf("%d calls failed", failed.Load())
		}
	})
}

func TestAKeyThatWasDeniedJustBeforeEnvoysSurgeStaysDenied(t *testing.T) {
	onSlowNode(t, func(t *testing.T, n *slowNode) {
		n.exhaust("flooding")
		time.AfterFunc(360*time.Millisecond, n.cpu.Stall()) // too late for every queued call
		ctx, cancel := context.WithTimeout(t.Context(), 400*time.Millisecond)
		defer cancel()
		var callers sync.WaitGroup
		defer callers.Wait()
		for i := range 20 {
			callers.Go(func() {
				if err := n.shouldRateLimit(ctx, key(i), 1); status.Code(err) != codes.Unavailable {
					t.Errorf("another key got %v", err)
				}
			})
			callers.Go(func() {
				if err := n.shouldRateLimit(ctx, "flooding", 1); err != nil {
					t.Errorf("the flooding key got %v", err)
				}
			})
		}
	})
}

// Envoy fails open for a rejected call, and never repeats a report.
func TestAnOverloadedNodeDecidesFloodingKeysAndReports(t *testing.T) {
	for name, c := range map[string]struct{ usedBefore, cost, every, usedAfter int }{
		"a flooding key": {usedBefore: 100_000, cost: 1, every: 2, usedAfter: 100_000},
		"reports":        {cost: 7, every: 100, usedAfter: 40 * 7},
	} {
		t.Run(name, func(t *testing.T) {
			onSlowNode(t, func(t *testing.T, n *slowNode) {
				n.take("special", uint32(c.usedBefore))
				_, rejected := surge(t, func(ctx context.Context, i int) error {
					if i%c.every != 0 {
						return n.shouldRateLimit(ctx, key(i), 1)
					}
					if err := n.shouldRateLimit(ctx, "special", uint32(c.cost)); err != nil {
						t.Errorf("call %d: %v", i, err)
					}
					return nil
				})
				if used := n.take("special", 0); rejected == 0 || used != c.usedAfter {
					t.Errorf("%d other calls were rejected, and the key has used %d", rejected, used)
				}
				if got := server.Problems(n.Node); len(got) != 1 || !strings.HasPrefix(got[0], "the node is overloaded") {
					t.Errorf("the status has %q", got)
				}
			})
		})
	}
}
