package server_test

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// If a gateway's certificate is not allowed, its clients must not see an answer that blames their key. The node denies
// their requests with 503, and logs the reason.
func TestARefusedGatewayIsNoClientWithABadKey(t *testing.T) {
	t.Parallel()
	for why, names := range map[string][]string{"no name that is listed in --http-allow": {"another.gateway.test"}, "the caller sent no certificate": nil} {
		f := newFortress(t, false)
		var own *pkitest.Pair
		if names != nil {
			pair := f.authority.Issue(names...)
			own = &pair
		}
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: f.authority.Client(own), DisableKeepAlives: true}}
		for query, want := range map[string]string{"": "503 ", "?deny_status=403": "403 503", "?deny_status=401&lease=1": "401 503"} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+f.HTTPAddr()+"/v1/auth"+query, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("X-Api-Key", "k")
			resp, err := client.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = resp.Body.Close()
			h := resp.Header
			if fmt.Sprint(resp.StatusCode, " ", h.Get("X-RateLimit-Status")) != want || h.Get("Retry-After") == "" || h.Get("X-Request-Id") == "" {
				t.Errorf("%s, %q: %s %v", why, query, resp.Status, h)
			}
		}
		if text := f.log.String(); strings.Count(text, "rejected a caller") != 1 || !strings.Contains(text, why) {
			t.Errorf("the log has not one line with %q:\n%s", why, text)
		}
	}
}

// A gateway may speak plain HTTP to a port with TLS. The answer must not be 400, which gateways take for a mistake of
// their clients.
func TestPlainHTTPIsNoFaultOfAClient(t *testing.T) {
	t.Parallel()
	f := newFortress(t, false)
	if code, body := (credential{}).get(t, f.HTTPAddr(), "/v1/auth"); code != 503 || !strings.Contains(body, "HTTPS") {
		t.Errorf("got %d %s", code, body)
	}
	f.log.Await(t, "client sent an HTTP request to an HTTPS server")
}

// A gateway whose TLS handshake fails may let all requests pass. The node must log each failed handshake.
func TestWhoIsKeptOutIsLogged(t *testing.T) {
	t.Parallel()
	f := newFortress(t, false)
	other := f.authority.Issue("another.gateway.test")
	gateway := f.authority.Issue("spiffe://test/gateway")
	old := f.authority.Client(&gateway)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12

	f.ask(credential{tls: f.authority.Client(&other)})
	f.log.Await(t, "no name that is listed in --grpc-allow")
	f.log.Await(t, "no name that is listed in --admin-allow")
	if code, _ := (credential{tls: old}).get(t, f.HTTPAddr(), "/v1/auth"); code != 0 {
		t.Errorf("TLS 1.2 at http: %d", code)
	}
	if _, err := healthgrpc.NewHealthClient(credential{tls: old}.dial(t, f.Addr())).Check(t.Context(), new(healthgrpc.HealthCheckRequest)); err == nil {
		t.Error("TLS 1.2 is good enough at grpc")
	}
	for _, port := range []string{"port=http", "port=grpc"} {
		f.log.Await(t, port)
	}
	for line := range strings.Lines(f.log.String()) {
		if strings.Contains(line, "TLS handshake failed") && !strings.Contains(line, "requires TLS 1.3") {
			t.Error(line)
		}
	}
}

// Every refused connection and caller is counted by its cause. The log names the cause and the port, at the default
// level.
func TestEachCauseOfARefusalIsNamed(t *testing.T) {
	t.Parallel()
	f := newFortress(t, false)
	all := []string{"spiffe://test/gateway", "node.sluice.test", "operator.test"}
	good, other := f.authority.Issue(all...), f.authority.Issue("somebody.else.test")
	expired, foreign := f.authority.IssueUntil(-time.Hour, all...), pkitest.New(t, "theirs").Issue(all...)
	old := f.authority.Client(&good)
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	distrustful := pkitest.New(t, "another").Client(&good)
	var want []string
	for _, c := range []struct {
		cause secure.Cause
		tls   *tls.Config
	}{
		{secure.Expired, f.authority.Client(&expired)},
		{secure.Untrusted, f.authority.Client(&foreign)},
		{secure.NotAllowed, f.authority.Client(&other)},
		{secure.NoCertificate, f.authority.Client(nil)},
		{secure.OldTLS, old},
		{secure.Distrusted, distrustful},
		{secure.PlainText, nil},
	} {
		caller := credential{tls: c.tls}
		f.ask(caller)
		caller.get(t, f.HTTPAddr(), "/v1/auth")
		for _, port := range []string{"grpc", "http", "peer", "admin"} {
			want = append(want, fmt.Sprintf("sluice_refused_connections_total{port=%q,reason=%q}", port, c.cause))
			f.log.Await(t, "level=WARN", "port="+port, "cause="+string(c.cause))
		}
	}
	_, page := credential{tls: f.authority.Client(&good)}.get(t, f.AdminAddr(), "/metrics")
	for _, series := range want {
		if !strings.Contains(page, series) {
			t.Errorf("the metrics lack %s", series)
		}
	}
}

// If a caller speaks TLS to a port with plain text, the log says so.
func TestTLSToAPlainPortIsNamed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		log, c := new(testlog.Log), newNodes(t)
		a := c.start("a", withAdmin, func(c *server.Config) { c.HTTP, c.Log = "127.0.0.1:0", log.Logger(slog.LevelInfo) })
		caller := credential{tls: &tls.Config{InsecureSkipVerify: true}}
		for port, address := range map[string]string{"grpc": a.Addr(), "http": a.HTTPAddr(), "admin": a.AdminAddr(), "peer": a.Cluster().PeerAddr()} {
			caller.get(t, address, "/")
			log.Await(t, "level=WARN", "port="+port, "cause=tls")
			metricsHave(t, a, `sluice_refused_connections_total{port="`+port+`",reason="tls"} 1`)
		}
	})
}

// If an invalid certificate keeps a node from connecting to another, /readyz names the certificate.
func TestReadyzNamesTheCertificateThatKeepsNodesApart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ours, theirs, c := pkitest.New(t, "ours"), pkitest.New(t, "theirs"), newNodes(t)
		c.min = 2 // neither decides alone
		a := c.launch("a", withAdmin, withPeerCertificate(theirs.Issue("a.test"), ours.File))
		b := c.launch("b", withAdmin, withPeerCertificate(ours.Issue("b.test"), ours.File))
		for m, why := range map[*member]string{a: "this node's certificates are invalid", b: "no connection to a at " + a.Cluster().PeerAddr() + ": this node rejected the other node's certificate"} {
			testwait.Until(t, "/readyz says: "+why, func() bool {
				code, text := m.page("/readyz")
				return code == http.StatusServiceUnavailable && strings.Contains(text, why)
			})
		}
	})
}

func TestAServingNodeReportsAPeerThatItCannotReach(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, ours, theirs := newNodes(t), pkitest.New(t, "ours"), pkitest.New(t, "theirs")
		a := c.launch("a", withPeerCertificate(ours.Issue("a.test"), ours.File))
		c.settle()
		b := c.launch("b", withPeerCertificate(theirs.Issue("b.test"), ours.File))
		want := "there is no connection to b at " + b.Cluster().PeerAddr()
		testwait.Until(t, "the status says: "+want, func() bool {
			return strings.Contains(strings.Join(a.Cluster().Reporter().Status().Problems, "\n"), want)
		})
	})
}

func withPeerCertificate(pair pkitest.Pair, ca string) func(*server.Config) {
	return func(c *server.Config) { c.Ports.Peer = secure.Port{Cert: pair.Cert, Key: pair.Key, CA: ca} }
}
