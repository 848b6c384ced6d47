package gateway_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

// A closingServer is an upstream that closes connections as llama-server does: after a stream, and
// when they have been idle for idleTimeout. To make the race certain, it closes only when the next
// request arrives. Each response has the request's body.
type closingServer struct {
	idleTimeout time.Duration
	keepAlive   string // the header that announces idleTimeout
	connections atomic.Int32
	requests    atomic.Int32
}

type closesAtKey struct{}

func (s *closingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	closesAt := r.Context().Value(closesAtKey{}).(*time.Time)
	body, _ := io.ReadAll(r.Body)
	s.requests.Add(1)
	if r.ProtoMajor == 1 {
		if !time.Now().Before(*closesAt) || r.URL.Path == "/crash" {
			panic(http.ErrAbortHandler)
		}
		*closesAt = time.Now().Add(cmp.Or(s.idleTimeout, time.Hour))
		w.Header().Set("Keep-Alive", s.keepAlive)
	}
	if r.URL.Query().Has("stream") {
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		w.(http.Flusher).Flush()
		if r.ProtoMajor == 1 {
			*closesAt = time.Now()
		}
	}
	w.Write(body)
}

// start serves s over protocol, which is http, https or h2, and returns a rig in front of it.
func (s *closingServer) start(t *testing.T, protocol string) *rig {
	network := newMemoryNetwork(t)
	server := newUpstream(t, network, s.ServeHTTP)
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		s.connections.Add(1)
		return context.WithValue(ctx, closesAtKey{}, new(time.Now().Add(time.Hour)))
	}
	startOver(server, protocol)
	r := newRig(t, setup{network: network, at: server.URL, config: func(c *config.Config) {
		c.Routes = []route.Rule{{Pattern: "/upload", API: "openai"}, {Pattern: "/", API: "openai", Usage: "tokens"}}
		c.Policy = policyWithTokens(t)
		c.Anonymous.Tier = "std"
	}})
	if protocol != "http" {
		r.gateway.TrustUpstream(server.Certificate())
	}
	return r
}

func startOver(server *httptest.Server, protocol string) {
	if server.EnableHTTP2 = protocol == "h2"; protocol == "http" {
		server.Start()
	} else {
		server.StartTLS()
	}
}

func (r *rig) wantEcho(t *testing.T, path, body string) {
	t.Helper()
	if res := r.post(t, path, free, body); res.status != 200 || string(res.body) != body {
		t.Errorf("%s: status %d, body %.80q", path, res.status, res.body)
	}
}

func TestNoRequestFollowsAStreamOnItsConnection(t *testing.T) {
	shorttest.Skip(t)
	const clients, rounds = 8, 5
	paths := []string{"/buffered?stream", "/upload?stream", "/buffered", "/upload"}
	for _, protocol := range []string{"http", "https"} {
		runInBubble(t, protocol, func(t *testing.T) {
			var server closingServer
			r := server.start(t, protocol)
			var all sync.WaitGroup
			for client := range clients {
				all.Go(func() {
					for i := range rounds * len(paths) {
						r.wantEcho(t, paths[(client+i)%len(paths)], fmt.Sprintf("{\"client\":%d,\"i\":%d}\n\n", client, i))
					}
				})
			}
			all.Wait()
			if got, want := int(server.requests.Load()), clients*rounds*len(paths); got != want {
				t.Errorf("the upstream got %d requests, want %d", got, want)
			}
		})
	}
}

func TestConnectionsAreReused(t *testing.T) {
	for protocol, path := range map[string]string{"http": "/upload", "https": "/buffered", "h2": "/buffered?stream"} {
		runInBubble(t, protocol, func(t *testing.T) {
			var server closingServer
			r := server.start(t, protocol)
			for _, pause := range []time.Duration{0, 0, 3 * time.Second, 7 * time.Second, time.Minute} {
				time.Sleep(pause)
				r.wantEcho(t, path, "{}\n\n")
			}
			if n := server.connections.Load(); n != 1 {
				t.Errorf("%d connections, want 1", n)
			}
		})
	}
}

func TestNoRequestMeetsTheIdleTimeout(t *testing.T) {
	for keepAlive, timeout := range map[string]time.Duration{"": 5 * time.Second, "max=9, timeout=2": 2 * time.Second} {
		for _, protocol := range []string{"http", "https"} {
			runInBubble(t, fmt.Sprint(protocol, timeout), func(t *testing.T) {
				server := closingServer{idleTimeout: timeout, keepAlive: keepAlive}
				r := server.start(t, protocol)
				for _, path := range []string{"/upload", "/upload", "/buffered"} {
					r.wantEcho(t, path, `{"prompt":"`+strings.Repeat("a", 10_000)+`"}`)
					time.Sleep(timeout)
				}
				if n := server.requests.Load(); n != 3 {
					t.Errorf("the upstream got %d requests, want 3", n)
				}
			})
		}
	}
}

func TestAPromptIsNotRepeatedForItsIdempotencyKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server closingServer
		r := server.start(t, "http")
		r.wantEcho(t, "/buffered", "{}")
		res := r.post(t, "/crash", free, "{}", header{"Idempotency-Key", "1"}, header{"X-Idempotency-Key", "1"})
		if n := server.requests.Load() - 1; res.status != 502 || n != 1 {
			t.Errorf("status %d after %d attempts, want 502 after 1", res.status, n)
		}
	})
}

func policyWithTokens(t *testing.T) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte("{tiers: {std: {windows: [{limit: 1000}], meters: {tokens: [{limit: 1000000}]}}}, default_tier: std}"))
	if err != nil {
		t.Fatal(err)
	}
	return p
}
