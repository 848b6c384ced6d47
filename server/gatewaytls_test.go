package server_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// forGateways returns a change that gives a node a certificate for gateways, and the mode; without a mode it gets neither. The
// node also serves HTTP.
func forGateways(pair pkitest.Pair, mode secure.Mode) func(*server.Config) {
	return func(c *server.Config) {
		c.HTTP = "127.0.0.1:0"
		if mode != "" {
			port := secure.Port{Cert: pair.Cert, Key: pair.Key, Mode: mode}
			c.Ports.GRPC, c.Ports.HTTP = port, port
		}
	}
}

// A port with the mode accept takes gateways with TLS and without, and asks both for the same token. Status names those without.
func TestAPortTakesTLSAndPlainText(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		authority, c := pkitest.New(t, "nodes"), newNodes(t)
		pair := authority.Issue("node.test")
		tokens := pkitest.Write(t, filepath.Join(t.TempDir(), "tokens"), []byte(gatewayToken+"\n"))
		n := c.start("a", forGateways(pair, secure.AcceptTLS), func(c *server.Config) { c.Ports.GRPC.TokenFile = tokens })
		notes := func() string { return strings.Join(n.Cluster().Reporter().Status().Notes, "\n") }
		encrypted := authority.Client(nil)
		ask := func(config *tls.Config) {
			for token, want := range map[string]codes.Code{gatewayToken: codes.OK, "another token, as long as that": codes.Unauthenticated, "": codes.Unauthenticated} {
				conn := credential{tls: config, token: token}.dial(t, n.Addr())
				_, err := sluicev1.NewRateLimiterServiceClient(conn).Check(t.Context(), &sluicev1.CheckRequest{Key: "k", Tier: "ten"})
				if status.Code(err) != want {
					t.Errorf("with TLS %v, token %q: %v, want %v", config != nil, token, err, want)
				}
				if _, err := healthgrpc.NewHealthClient(conn).Check(t.Context(), new(healthgrpc.HealthCheckRequest)); err != nil {
					t.Errorf("with TLS %v, token %q: health: %v", config != nil, token, err)
				}
			}
			for _, path := range []string{"/v1/auth", "/readyz"} {
				if code, body := (credential{tls: config}).get(t, n.HTTPAddr(), path); code != http.StatusOK {
					t.Errorf("with TLS %v: %s: %d %s", config != nil, path, code, body)
				}
			}
		}
		testwait.Until(t, "the node is ready", func() bool {
			code, _ := credential{tls: encrypted}.get(t, n.HTTPAddr(), "/readyz")
			return code == http.StatusOK
		})
		ask(encrypted)
		if all := n.Cluster().Reporter().Status().NoteDetails; len(all) != 1 || all[0].Kind() != diagnosis.CallersRejected { // for the wrong tokens
			t.Errorf("nobody speaks plain text, and the notes are %s", notes())
		}
		ask(nil)
		for _, port := range []string{"--grpc", "--http"} {
			if want := "these callers connected to " + port + " without TLS in the last ten minutes, and --tls-mode=require would reject them: 127.0.0.1"; !strings.Contains(notes(), want) {
				t.Errorf("the notes lack %q: %s", want, notes())
			}
		}
		for _, protocol := range []string{"http/1.1", "h2"} {
			config := encrypted.Clone()
			config.NextProtos = []string{protocol}
			transport := newTransport(t, config)
			transport.ForceAttemptHTTP2 = protocol == "h2"
			resp, err := (&http.Client{Transport: transport}).Get("https://" + n.HTTPAddr() + "/readyz")
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			transport.CloseIdleConnections()
			if resp.TLS.NegotiatedProtocol != protocol || resp.ProtoAtLeast(2, 0) != (protocol == "h2") {
				t.Errorf("offered %s, got %s over %s", protocol, resp.TLS.NegotiatedProtocol, resp.Proto)
			}
		}
		// A new certificate is shown without a restart.
		shown := func(at string) string { return string(servedCertificate(t, at, encrypted)) }
		old := shown(n.Addr())
		authority.IssueTo(pair, time.Hour, "node.test")
		testwait.Until(t, "both ports show the new certificate", func() bool { return shown(n.Addr()) != old && shown(n.HTTPAddr()) != old })
	})
}

// Operators change with their port: it needs no mode, and a node must not look as if it had one.
func TestThePortForOperatorsHasNoMode(t *testing.T) {
	pair := pkitest.New(t, "nodes").Issue("node.test")
	port := secure.Port{Cert: pair.Cert, Key: pair.Key, Mode: secure.AcceptTLS}
	_, err := server.Start(server.Config{GRPC: "127.0.0.1:0", MaxKeys: 1, Ports: server.Ports{Admin: port}})
	if err == nil || !strings.HasPrefix(err.Error(), "admin: a TLS mode can be set only for") {
		t.Errorf("got %v", err)
	}
}

// TLS for gateways is turned on in a running cluster, with a rolling restart before the gateways change, and one after it. No call
// fails meanwhile, and no count is lost.
func TestTLSForGatewaysIsTurnedOn(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		authority, c := pkitest.New(t, "nodes"), newNodes(t)
		pair := authority.Issue("node.test")
		names := []string{"a", "b", "c"}
		for _, name := range names {
			c.launch(name, forGateways(pair, ""))
		}
		c.settle()
		const keys = 50
		used := 0
		visit := func(when string, config *tls.Config) {
			t.Helper()
			used++
			for i, name := range names {
				ask := sluicev1.NewRateLimiterServiceClient(credential{tls: config}.dial(t, c.by[name].Addr()))
				for k := i; k < keys; k += len(names) {
					resp, err := ask.Check(t.Context(), &sluicev1.CheckRequest{Key: key(k), Tier: "ten"})
					if err != nil || !resp.Decision.Allowed || int(resp.Decision.Remaining) != 10-used {
						t.Fatalf("%s: %s: %v %v, want %d left", when, key(k), resp, err, 10-used)
					}
				}
			}
		}
		visit("in plain text", nil)

		type gateway struct {
			load
			grpc atomic.Pointer[client.Client]
			http atomic.Pointer[credential]
		}
		var gateways [2]gateway
		change := func(g *gateway, config *tls.Config) {
			var options []client.Option
			if config != nil {
				options = append(options, client.WithTLS(config))
			}
			g.grpc.Store(newClient(t, c.by["a"].Addr(), options...))
			g.http.Store(&credential{tls: config})
		}
		var addresses atomic.Pointer[[]string] // for HTTP: if one node gives no decision, gateways ask the next
		locate := func() {
			var all []string
			for _, name := range names {
				all = append(all, c.by[name].HTTPAddr())
			}
			addresses.Store(&all)
		}
		locate()
		ctx, stop := context.WithCancel(t.Context())
		var working sync.WaitGroup
		defer working.Wait()
		defer stop()
		for i := range gateways {
			g := &gateways[i]
			change(g, nil)
			working.Go(func() {
				g.run(ctx, func(ctx context.Context) error {
					if _, err := g.grpc.Load().Check(ctx, client.CheckRequest{Key: "grpc", Tier: "ten"}); err != nil {
						return err
					}
					for _, at := range *addresses.Load() {
						if code, _ := g.http.Load().get(t, at, "/v1/auth"); code == http.StatusOK || code == http.StatusTooManyRequests {
							return nil
						}
					}
					return errors.New("no node decides over HTTP")
				})
			})
		}
		restart := func(mode secure.Mode) {
			for _, name := range names {
				c.stop(name)
				c.start(name, forGateways(pair, mode))
				locate()
			}
		}
		restart(secure.AcceptTLS)
		visit("with the mode accept, in plain text", nil)
		for i := range gateways {
			change(&gateways[i], authority.Client(nil))
			visit("while gateways change", authority.Client(nil))
		}
		restart(secure.RequireTLS)
		visit("with the mode require", authority.Client(nil))
		for _, name := range names {
			n := c.by[name]
			if _, err := sluicev1.NewRateLimiterServiceClient(credential{}.dial(t, n.Addr())).Check(t.Context(), &sluicev1.CheckRequest{Key: "k"}); status.Code(err) != codes.Unavailable {
				t.Errorf("with the mode require %s answers in plain text: %v", name, err)
			}
			if code, body := (credential{}).get(t, n.HTTPAddr(), "/v1/auth"); code != http.StatusServiceUnavailable {
				t.Errorf("with the mode require %s answers HTTP in plain text: %d %s", name, code, body)
			}
		}
		stop()
		working.Wait()
		for i := range gateways {
			g := &gateways[i]
			if n := g.failed.Load(); n > 0 || g.calls.Load() == 0 {
				t.Errorf("%d of %d calls failed, the first: %v", n, g.calls.Load(), *g.first.Load())
			}
		}
	})
}
