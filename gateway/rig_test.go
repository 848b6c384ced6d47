package gateway_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

func TestMain(m *testing.M) { gossiptest.VerifyTestMain(m) }

// The keys of the tests' policy.
const (
	free       = "sk_live_test_free"
	pro        = "sk_live_test_pro"
	enterprise = "sk_live_test_enterprise"
	suspended  = "sk_live_test_suspended"
	revoked    = "sk_live_test_revoked"
	unlisted   = "sk_live_test_unlisted"
)

// testPolicy is the contract's, with small uploads, a directory, and a tier for
// addresses. extra is appended to it.
func testPolicy(t testing.TB, extra string) *policy.Policy {
	t.Helper()
	var b strings.Builder
	b.WriteString(`
tiers:
  free:       {windows: [{limit: 10}], concurrent: 2, max_body: 1KiB}
  pro:        {windows: [{limit: 60}], concurrent: 10, max_body: 1MiB}
  enterprise: {windows: [{limit: 600}], concurrent: 50, max_body: 4MiB}
  anonymous:  {windows: [{limit: 5}], max_body: 1KiB, concurrent: none}
default_tier: free
keys:
`)
	for _, k := range []struct{ key, tier, status string }{
		{free, "free", "active"}, {pro, "pro", "active"}, {enterprise, "enterprise", "active"},
		{suspended, "free", "suspended"}, {revoked, "free", "revoked"},
	} {
		b.WriteString("  - {sha256: " + policy.HashKey(k.key) + ", tier: " + k.tier + ", status: " + k.status + "}\n")
	}
	p, err := policy.Parse([]byte(b.String() + extra))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A rig is a gateway between an upstream and a node. By default it runs on a network in memory,
// and the test must be in a bubble:
//
//	synctest.Test(t, func(t *testing.T) {
//		r := newRig(t, setup{})
//		r.request(t, "GET", "/", free, nil)
//	})
//
// Timeouts take no real time there, so keep their defaults and assert exact durations. A bubble
// cannot have subtests: give each case its own with runInBubble. Make channels inside the bubble.
//
// A test about what the kernel does sets network to loopback{} and uses no bubble. It may assert
// the order of events, but no duration.
type rig struct {
	url       string
	gateway   *gateway.Gateway
	network   network
	transport *http.Transport // to the gateway; it doesn't decompress responses
	node      string          // its address
	client    *client.Client  // of the node
	logs      *logs
	probes    atomic.Int64 // makes run IDs unique
}

// A setup is what a test may choose. What it leaves out is chosen for it.
type setup struct {
	network  network        // nil: a new one in memory
	node     *policy.Policy // nil: the gateway's
	config   func(*config.Config)
	limiter  func(*client.Client) gateway.Limiter
	release  func()           // runs before each call of Release
	upstream http.HandlerFunc // nil: 200 with the body "fine"
	raw      string           // what the upstream sends, instead of a handler: see startRawUpstream
	at       string           // the upstream's URL, instead of a handler
	unserved bool             // do not serve the gateway
}

// nowhere is a URL at which nothing listens on a network in memory.
const nowhere = "http://127.0.0.1:1"

// syncCeiling is the sync ceiling of a rig, unless the test sets another.
var syncCeiling = config.Default().SyncCeiling

func newRig(t testing.TB, s setup) *rig {
	t.Helper()
	if s.network == nil {
		s.network = newMemoryNetwork(t)
	}
	cfg := config.Default()
	cfg.Policy = testPolicy(t, "")
	cfg.Anonymous.Tier = "anonymous"
	cfg.Errors = route.ReplaceErrors
	cfg.Routes = []route.Rule{
		{Pattern: "POST /run", Run: true},
		{Pattern: "POST /templates", Tiers: []string{"pro", "enterprise"}},
		{Pattern: "GET /public", Public: true},
		{Pattern: "POST /public", Public: true},
		{Pattern: "DELETE /x"},
	}
	if s.config != nil {
		s.config(&cfg)
	}
	r := &rig{network: s.network, logs: &logs{}}
	r.transport = &http.Transport{DialContext: r.network.DialContext, DisableCompression: true}
	log := slog.New(slog.NewJSONHandler(r.logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	r.node = startNode(t, r.network, cmp.Or(s.node, cfg.Policy), log)
	r.connect(t, cfg.ClientOptions(), s.release, log)

	target := s.at
	switch {
	case target != "":
	case s.raw != "":
		target = startRawUpstream(t, r.network, s.raw)
	default:
		if s.upstream == nil {
			s.upstream = func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "fine") }
		}
		upstream := newUpstream(t, r.network, s.upstream)
		upstream.Start()
		target = upstream.URL
	}
	u, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	var limiter gateway.Limiter = r.client
	if s.limiter != nil {
		limiter = s.limiter(r.client)
	}
	if r.gateway, err = gateway.New(cfg, u, limiter, log); err != nil {
		t.Fatal(err)
	}
	if n, ok := r.network.(*memnet.Network); ok {
		r.gateway.DialUpstreamWith(n.DialContext)
		r.gateway.DialLookupsWith(n.Dial)
	}
	if !s.unserved {
		r.serve(t)
	}
	return r
}

// serve serves the gateway until stop is called or the test ends. done delivers what Serve
// returned, and is then closed.
func (r *rig) serve(t testing.TB) (stop func(), done <-chan error) {
	t.Helper()
	l := listen(t, r.network)
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() {
		defer close(served)
		served <- r.gateway.Serve(ctx, l)
	}()
	r.url = "http://" + l.Addr().String()
	t.Cleanup(func() {
		r.transport.CloseIdleConnections()
		stop()
		<-served
	})
	return stop, served
}

// address returns the gateway's host and port.
func (r *rig) address() string {
	_, address, _ := strings.Cut(r.url, "://")
	return address
}

// dial opens a connection to the gateway that is closed when the test ends.
func (r *rig) dial(t testing.TB) net.Conn {
	t.Helper()
	conn, err := r.network.DialContext(t.Context(), "tcp", r.address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	patience := testwait.Deadline
	if inBubble() {
		patience = 24 * time.Hour // longer than any timeout of the gateway
	}
	conn.SetDeadline(time.Now().Add(patience))
	return conn
}

// connect sets r.client. release, if not nil, runs before each call of Release.
func (r *rig) connect(t testing.TB, options []client.Option, release func(), log *slog.Logger) {
	t.Helper()
	before := func(ctx context.Context, method string, req, res any, conn *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if strings.HasSuffix(method, "/Release") {
			release()
		}
		return call(ctx, method, req, res, conn, opts...)
	}
	var err error
	if release != nil {
		options = append(options, interceptCalls(before))
	}
	r.client, err = r.newClient(append(options, client.WithLogger(log))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.client.Close() })
}

// newClient returns a client of the node, which the caller must close.
func (r *rig) newClient(opts ...client.Option) (*client.Client, error) {
	dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return r.network.DialContext(ctx, "tcp", address)
	})
	return client.New(r.node, append(opts, client.WithTimeout(testwait.Deadline), client.WithDialOptions(dial))...)
}

// held returns how many runs key has, and leaves one more.
func (r *rig) held(t testing.TB, key string) uint32 {
	t.Helper()
	n, _ := r.probe(t, key)
	return n
}

// inUse returns how many runs key has.
func (r *rig) inUse(t testing.TB, key string) uint32 {
	t.Helper()
	n, lease := r.probe(t, key)
	if err := lease.Release(context.Background()); err != nil {
		t.Fatal(err)
	}
	return n
}

// probe starts a run if it can, and returns how many there were before.
func (r *rig) probe(t testing.TB, key string) (uint32, *client.Lease) {
	t.Helper()
	g, err := r.client.Acquire(context.Background(), client.AcquireRequest{Key: key, RunID: fmt.Sprint("probe-", r.probes.Add(1))})
	if err != nil {
		t.Fatal(err)
	}
	if !g.Granted {
		return g.InUse, nil
	}
	return g.InUse - 1, g.Lease
}

// waitInUse waits until key has n runs, for what happens after a connection broke. In a bubble
// no time passes.
func (r *rig) waitInUse(t testing.TB, key string, n uint32) {
	t.Helper()
	if inBubble() {
		synctest.Wait()
		if got := r.inUse(t, key); got != n {
			t.Fatalf("%d runs in use, want %d", got, n)
		}
		return
	}
	testwait.Until(t, fmt.Sprintf("%d runs are in use", n), func() bool { return r.inUse(t, key) == n })
}

// release ends a lease as a worker does that has a client of its own.
func (r *rig) release(lease string) error {
	c, err := r.newClient()
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Attach(lease, 0).Release(context.Background())
}

// withHints returns a context whose requests report early hints.
func withHints(ctx context.Context, f func(http.Header)) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		Got1xxResponse: func(_ int, h textproto.MIMEHeader) error {
			f(http.Header(h))
			return nil
		},
	})
}

// left returns the units that key has left, without taking one.
func (r *rig) left(t testing.TB, key string) uint32 {
	t.Helper()
	d, err := r.client.Check(context.Background(), client.CheckRequest{Key: key, Cost: client.Cost(0)})
	if err != nil {
		t.Fatal(err)
	}
	return d.Remaining
}

// A result is a response that was read to its end.
type result struct {
	status  int
	header  http.Header
	trailer http.Header
	body    []byte
	err     error // of the body
}

// A header is a change of a request; an empty value removes.
type header struct{ name, value string }

// request sends a request with a key, if it is not empty.
func (r *rig) request(t testing.TB, method, path, key string, body io.Reader, headers ...header) result {
	t.Helper()
	req, err := http.NewRequestWithContext(context.Background(), method, r.url+path, body)
	if err != nil {
		t.Fatal(err)
	}
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	for _, h := range headers {
		req.Header[h.name] = append(req.Header[h.name], h.value)
	}
	return r.do(t, req)
}

// do sends req and reads the response.
func (r *rig) do(t testing.TB, req *http.Request) result {
	t.Helper()
	res, err := r.transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	return result{res.StatusCode, res.Header, res.Trailer, b, err}
}

// number returns a header that is a number.
func (r result) number(t testing.TB, name string) int64 {
	t.Helper()
	if n := len(r.header.Values(name)); n != 1 {
		t.Fatalf("status %d: header %s is there %d times, want once", r.status, name, n)
	}
	n, err := strconv.ParseInt(r.header.Get(name), 10, 64)
	if err != nil {
		t.Fatalf("status %d: header %s: %v", r.status, name, err)
	}
	return n
}

// wantError requires the contract's error for code, and what every response has.
func (r result) wantError(t testing.TB, code contract.Code) contract.Body {
	t.Helper()
	body := r.wantErrorBody(t, code)
	if r.header.Get(contract.HeaderLimit) == "" && mayPrecedeCounting(r.status) {
		r.wantUncounted(t)
	} else {
		r.wantHeaders(t)
	}
	return body
}

// wantErrorBody is wantError without the headers about limits.
func (r result) wantErrorBody(t testing.TB, code contract.Code) contract.Body {
	t.Helper()
	body, ok := contract.ParseBody(r.body)
	want := contract.Error{Code: code}.Status()
	if !ok || body.Error != code || r.status != want {
		t.Fatalf("status %d, body %q; want %d %s", r.status, r.body, want, code)
	}
	if got := r.header.Get("Content-Type"); got != "application/json" {
		t.Errorf("Content-Type is %q", got)
	}
	return body
}

var testsBegan = time.Now()

// mayPrecedeCounting reports whether a request can get an error with this status without a decision about its limits.
func mayPrecedeCounting(status int) bool {
	return status != http.StatusTooManyRequests && status != http.StatusRequestTimeout && status != http.StatusBadGateway
}

// wantUncounted requires the headers of a response without a decision: no numbers in any format.
func (r result) wantUncounted(t testing.TB) {
	t.Helper()
	for name, values := range r.header {
		if strings.Contains(strings.ToLower(name), "ratelimit") {
			t.Errorf("status %d: the client was sent %s: %s", r.status, name, values)
		}
	}
	r.wantRequestID(t)
}

// wantHeaders requires what the response to every counted request has.
func (r result) wantHeaders(t testing.TB) {
	t.Helper()
	limit, remaining := r.number(t, contract.HeaderLimit), r.number(t, contract.HeaderRemaining)
	if limit < 1 || remaining < 0 || remaining > limit {
		t.Errorf("status %d: limit %d, remaining %d", r.status, limit, remaining)
	}
	now, earliest := time.Now().Unix(), testsBegan.Unix() // a real response may be of any age
	if inBubble() {
		earliest = now
	}
	if r.status == http.StatusRequestTimeout { // the headers date from when the request was admitted
		earliest -= int64(syncCeiling.Seconds())
	}
	if reset := r.number(t, contract.HeaderReset); reset < earliest-1 || reset > now+61 {
		t.Errorf("status %d: reset is in %d s", r.status, reset-now)
	}
	r.wantRequestID(t)
	for name := range r.header {
		if strings.Contains(strings.ToLower(name), "lease") {
			t.Errorf("status %d: the client was sent %s", r.status, name)
		}
	}
}

func (r result) wantRequestID(t testing.TB) {
	t.Helper()
	if ids := r.header.Values(contract.HeaderRequestID); len(ids) != 1 || !contract.ValidRequestID(ids[0]) {
		t.Errorf("status %d: request ids are %q", r.status, ids)
	}
}

// logs is the gateway's log, in JSON.
type logs struct{ testlog.Log }

// count returns how many lines have a message that begins so.
func (l *logs) count(message string) int { return len(l.Lines(`"msg":"` + message)) }

// want requires n lines with a message that begins so.
func (l *logs) want(t testing.TB, message string, n int) {
	t.Helper()
	if got := l.count(message); got != n {
		t.Fatalf("%q was logged %d times, want %d; the log is:\n%s", message, got, n, l)
	}
}

// interceptCalls makes a client send each request as a unary call, which passes through intercept.
func interceptCalls(intercept grpc.UnaryClientInterceptor) client.Option {
	noBatches := func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		open grpc.Streamer, opts ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		if strings.HasSuffix(method, "/CheckStream") {
			return nil, status.Error(codes.Unimplemented, "no streams in this test")
		}
		return open(ctx, desc, conn, method, opts...)
	}
	return client.WithDialOptions(grpc.WithUnaryInterceptor(intercept), grpc.WithStreamInterceptor(noBatches))
}
