package server_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/customer/policy"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// limitOfCosts is the largest cost that a request may have.
const limitOfCosts = 1_000_000_000

// A keyRequest asks for units of a key.
type keyRequest struct {
	key, tier string
	cost      uint32
	also      bool // to explain the decision; of a run: to take no slot
}

func (r keyRequest) message() *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: r.key, Tier: r.tier, Cost: &r.cost, Explain: r.also}
}

// An answer is what all ways say of a request.
type answer struct {
	status           int // for the client of the API: 200, or why its request is refused
	limit, remaining uint32
}

// A way is one in which a gateway asks for one key.
type way struct {
	name    string
	ask     func(keyRequest) answer
	headers bool // the answer is headers for the API's client
	only429 bool // all refusals are a 429
}

// ways asks one node in all ways.
type ways struct {
	t      *testing.T
	all    []way
	rpc    sluicev1.RateLimiterServiceClient
	limits ratelimitv3.RateLimitServiceClient
	authz  authv3.AuthorizationClient
	http   string // the address
	client *http.Client
}

const trustedToken = "the-token-of-a-trusted-gateway"

func newWays(t *testing.T, file string) *ways {
	p, err := policy.Parse([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte(trustedToken), 0o600); err != nil {
		t.Fatal(err)
	}
	n, err := server.Start(server.Config{
		GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", HTTPTokenFile: tokens, EnvoyRateLimit: true, EnvoyAuthz: true,
		Policy: p, MaxKeys: 10_000, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(n.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	m := &member{Node: n, t: t, conn: conn}
	t.Cleanup(func() { m.end(t) })
	return waysOf(t, m)
}

// waysOf returns the ways to ask a node that has all ports.
func waysOf(t *testing.T, m *member) *ways {
	transport := newTransport(t, nil)
	t.Cleanup(transport.CloseIdleConnections)
	w := &ways{
		t: t, rpc: sluicev1.NewRateLimiterServiceClient(m.conn), limits: ratelimitv3.NewRateLimitServiceClient(m.conn),
		authz: authv3.NewAuthorizationClient(m.conn), http: m.HTTPAddr(), client: &http.Client{Transport: transport},
	}
	w.all = []way{
		{name: "Check", ask: w.check}, {name: "CheckBatch", ask: w.checkBatch}, {name: "CheckStream", ask: w.checkStream},
		{name: "/v1/auth", ask: w.auth, headers: true}, {name: "ext_authz", ask: w.extAuthz, headers: true},
		{name: "ratelimit", ask: w.rateLimit, headers: true, only429: true},
	}
	return w
}

var statusOf = map[sluicev1.Reason]int{
	sluicev1.Reason_REASON_UNSPECIFIED: 200, sluicev1.Reason_REASON_RATE_LIMITED: 429, sluicev1.Reason_REASON_CONCURRENCY_LIMITED: 429,
	sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT: 422, sluicev1.Reason_REASON_KEY_UNKNOWN: 401, sluicev1.Reason_REASON_KEY_REVOKED: 401,
	sluicev1.Reason_REASON_KEY_SUSPENDED: 403, sluicev1.Reason_REASON_LOOKUP_PENDING: 503,
}

// answerOf returns what a decision says, and reports one that contradicts itself.
func (w *ways) answerOf(d *sluicev1.Decision, explained bool) answer {
	a := answer{statusOf[d.GetReason()], d.GetLimit(), d.GetRemaining()}
	isRefused := a.status == 401 || a.status == 403 || a.status == 503
	if d.GetAllowed() != (a.status == 200) || (d.RetryAfterMs != nil) != (a.status == 429 || a.status == 503) || (len(d.GetWindows()) > 0) != (explained && !isRefused) {
		w.t.Errorf("explained: %t, and the decision is %v", explained, d)
	}
	return a
}

// statusOfRun returns the status for an answer to run, and reports one that contradicts itself.
func (w *ways) statusOfRun(a *sluicev1.AcquireResponse, run *sluicev1.AcquireRequest) int {
	status := statusOf[a.GetReason()]
	if a.GetReason() == sluicev1.Reason_REASON_CONCURRENCY_LIMITED && a.GetLimit() == 0 { // the tier has no runs
		status = 403
	}
	if a.GetGranted() != (status == 200) || (a.RetryAfterMs != nil) != (status == 429) || (a.Decision != nil) != (run.RequestCost != nil) {
		w.t.Errorf("the answer to %v is %v", run, a)
	}
	return status
}

// acquireAll asks for runs of several keys. One alone is asked for by Acquire if single is set.
func (w *ways) acquireAll(runs []*sluicev1.AcquireRequest, single bool) (*sluicev1.AcquireAllResponse, error) {
	if len(runs) > 1 || !single {
		return w.rpc.AcquireAll(w.t.Context(), &sluicev1.AcquireAllRequest{Runs: runs})
	}
	a, err := w.rpc.Acquire(w.t.Context(), runs[0])
	return &sluicev1.AcquireAllResponse{Granted: a.GetGranted(), Results: []*sluicev1.AcquireResponse{a}}, err
}

func (w *ways) check(r keyRequest) answer {
	a, err := w.rpc.Check(w.t.Context(), r.message())
	if err != nil {
		w.t.Fatalf("Check of %+v: %v", r, err)
	}
	return w.answerOf(a.GetDecision(), r.also)
}

// checkBatch asks between two checks that are wrong.
func (w *ways) checkBatch(r keyRequest) answer {
	a, err := w.rpc.CheckBatch(w.t.Context(), &sluicev1.CheckBatchRequest{Checks: []*sluicev1.CheckRequest{{}, r.message(), {Key: r.key, Tier: "nope"}}})
	results := a.GetResults()
	if err != nil || results[0].GetError() == nil || results[1].GetDecision() == nil || results[2].GetError() == nil {
		w.t.Fatalf("CheckBatch of %+v between wrong checks: %v, %v", r, a, err)
	}
	return w.answerOf(results[1].GetDecision(), r.also)
}

func (w *ways) checkStream(r keyRequest) answer {
	s, err := w.rpc.CheckStream(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	if err := s.Send(&sluicev1.CheckStreamRequest{Checks: []*sluicev1.CheckRequest{r.message()}}); err != nil {
		w.t.Fatal(err)
	}
	a, err := s.Recv()
	if err != nil || a.GetResults()[0].GetDecision() == nil || s.CloseSend() != nil {
		w.t.Fatalf("CheckStream of %+v: %v, %v", r, a, err)
	}
	return w.answerOf(a.GetResults()[0].GetDecision(), r.also)
}

func (w *ways) auth(r keyRequest) answer {
	ask, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, "http://"+w.http+"/v1/auth", nil)
	if err != nil {
		w.t.Fatal(err)
	}
	ask.Header = http.Header{"X-Api-Key": {r.key}, "X-Sluice-Tier": {r.tier}, "X-Sluice-Cost": {fmt.Sprint(r.cost)}, "X-Sluice-Token": {trustedToken}}
	a, err := w.client.Do(ask)
	if err != nil {
		w.t.Fatal(err)
	}
	a.Body.Close()
	return answerOfHeaders(a.StatusCode, a.Header)
}

func (w *ways) extAuthz(r keyRequest) answer {
	a, err := w.authz.Check(w.t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		ContextExtensions: map[string]string{"tier": r.tier, "cost": fmt.Sprint(r.cost)},
		Request:           &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: map[string]string{"x-api-key": r.key}}},
	}})
	if err != nil {
		w.t.Fatalf("ext_authz of %+v: %v", r, err)
	}
	status, options := http.StatusOK, a.GetOkResponse().GetResponseHeadersToAdd()
	if d := a.GetDeniedResponse(); d != nil {
		status, options = int(d.GetStatus().GetCode()), d.GetHeaders()
	}
	header := make(http.Header)
	for _, o := range options {
		header.Add(o.GetHeader().GetKey(), o.GetHeader().GetValue())
	}
	return answerOfHeaders(status, header)
}

func (w *ways) rateLimit(r keyRequest) answer {
	entries := []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: r.key}}
	if r.tier != "" {
		entries = append(entries, &commonv3.RateLimitDescriptor_Entry{Key: "tier", Value: r.tier})
	}
	a, err := w.limits.ShouldRateLimit(w.t.Context(), &ratelimitv3.RateLimitRequest{
		Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{{Entries: entries, HitsAddend: wrapperspb.UInt64(uint64(r.cost))}},
	})
	if err != nil {
		w.t.Fatalf("rate limit of %+v: %v", r, err)
	}
	status, header := http.StatusOK, make(http.Header)
	if a.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
		status = http.StatusTooManyRequests
	}
	for _, h := range a.GetResponseHeadersToAdd() {
		header.Add(h.GetKey(), h.GetValue())
	}
	return answerOfHeaders(status, header)
}

// answerOfHeaders returns what the API's client gets to know.
func answerOfHeaders(status int, h http.Header) answer {
	number := func(name string) uint32 {
		n, _ := strconv.ParseUint(h.Get(name), 10, 32) // 0 if it is missing
		return uint32(n)
	}
	return answer{status, number("X-RateLimit-Limit"), number("X-RateLimit-Remaining")}
}
