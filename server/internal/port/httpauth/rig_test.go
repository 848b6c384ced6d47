package httpauth_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// A rig is a running node. Its clock stands still until wait is called.
type rig struct {
	t    *testing.T
	node *server.Node
	url  string

	mu   sync.Mutex
	past time.Duration
}

// wall is the clock that people read, when a rig starts.
var wall = time.Unix(1_800_000_000, 0)

func (r *rig) clock() (limiter.Instant, time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return limiter.Instant(100 * 24 * time.Hour).Add(r.past), wall.Add(r.past)
}

// wait advances the node's clock.
func (r *rig) wait(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.past += d
}

func start(t *testing.T, change func(*server.Config)) *rig {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, policyFile, policy.HashKey(revoked), policy.HashKey(banned)))
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t}
	c := server.Config{
		GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", HTTPTokenFile: tokenFile(t), Policy: p, MaxKeys: 1000,
		Log: slog.New(slog.DiscardHandler), Clock: r.clock,
	}
	if change != nil {
		change(&c)
	}
	if r.node, err = server.Start(c); err != nil {
		t.Fatal(err)
	}
	r.url = "http://" + r.node.HTTPAddr()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := r.node.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return r
}

// newServer returns a Server without a node. Its policy has one tier, with a limit of 10. wrap returns what decides in place of its table.
func newServer(t *testing.T, log io.Writer, wrap func(cluster.Alone) decide.Cluster) *httpauth.Server {
	t.Helper()
	p, err := policy.Parse([]byte("{tiers: {free: {windows: [{limit: 10}], concurrent: 1}}, default_tier: free}"))
	if err != nil {
		t.Fatal(err)
	}
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10})
	if err != nil {
		t.Fatal(err)
	}
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	const now = limiter.Instant(100 * 24 * time.Hour)
	logger := slog.New(slog.NewTextHandler(log, nil))
	return httpauth.NewServer(httpauth.Config{Log: logger, Decider: decide.New(decide.Config{
		Table: table, Hasher: limiter.NewHasher(secrets, 1), Sealer: limiter.NewSealer(secrets, 1), Policy: p, Log: logger,
		Clock:   func() (limiter.Instant, time.Time) { return now, time.Now() },
		Cluster: wrap(cluster.Alone{Table: table, Clock: func() limiter.Instant { return now }}),
	})})
}

// elsewhere is a cluster in which other nodes hold all keys. The function gives their answer to each call.
type elsewhere func(context.Context) peer.Answer

func (e elsewhere) server(t *testing.T, log io.Writer) *httpauth.Server {
	return newServer(t, log, func(cluster.Alone) decide.Cluster { return e })
}

func (elsewhere) Check(limiter.Key, *limiter.Tier, limiter.Cost, limiter.Instant) limiter.Decision {
	return limiter.Decision{Exactness: limiter.Undecided}
}

func (elsewhere) CheckMeters(limiter.KeyCheck, limiter.Meters, limiter.Instant) limiter.KeyDecision {
	return limiter.KeyDecision{}
}

func (elsewhere) CheckIdempotent(limiter.Key, *limiter.Tier, limiter.Cost, limiter.CheckID, limiter.Instant) limiter.Decision {
	return limiter.Decision{Exactness: limiter.Undecided}
}

func (elsewhere) Explain(limiter.Key, *limiter.Tier, limiter.Cost, limiter.Instant) (limiter.Decision, []limiter.WindowState) {
	return limiter.Decision{Exactness: limiter.Undecided}, nil
}

func (elsewhere) CheckAll([]limiter.KeyCheck, limiter.Instant) ([]limiter.KeyDecision, bool) {
	return []limiter.KeyDecision{{Exactness: limiter.Undecided}}, false
}

func (e elsewhere) Ask(ctx context.Context, calls []*peer.Call) []peer.Answer {
	return slices.Repeat([]peer.Answer{e(ctx)}, len(calls))
}

func (e elsewhere) AskAll(ctx context.Context, calls []*peer.Call) []peer.Answer {
	return e.Ask(ctx, calls)
}

// tokenFile returns the path of a new file with token.
func tokenFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("# gateways\n"+token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// An answer is an HTTP response as the caller sees it.
type answer struct {
	status int
	header http.Header
	body   string
}

// do sends a request with the port's token. headers are alternating names and values, and can replace it.
func (r *rig) do(method, path, body string, headers ...string) answer {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, r.url+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header.Set(httpauth.TokenHeader, token)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return answer{resp.StatusCode, resp.Header, string(b)}
}

func (r *rig) auth(query string, headers ...string) answer {
	r.t.Helper()
	return r.do(http.MethodGet, "/v1/auth"+query, "", headers...)
}

// wants fails the test unless the answer has this status, body and these headers. The value "" means that a header must
// be absent.
func (a answer) wants(t *testing.T, status int, body string, headers ...string) {
	t.Helper()
	if a.status != status || a.body != body {
		t.Errorf("got %d %q, want %d %q", a.status, a.body, status, body)
	}
	for i := 0; i < len(headers); i += 2 {
		if got := a.header.Get(headers[i]); got != headers[i+1] {
			t.Errorf("%s is %q, want %q", headers[i], got, headers[i+1])
		}
	}
	if a.header.Get("Cache-Control") != "no-store" {
		t.Errorf("Cache-Control is %q", a.header.Get("Cache-Control"))
	}
	if a.header.Get("X-Request-Id") == "" {
		t.Error("the answer has no request id")
	}
}

// logText is a log that can be read while other goroutines write it.
type logText struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
