package server_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const (
	gatewayToken  = "the token of gateways, long enough"
	operatorToken = "the token of operators, long enough"
)

// A fortress is a node with TLS on all ports. One authority has signed all certificates.
type fortress struct {
	*server.Node
	t         *testing.T
	authority *pkitest.Authority
	node      pkitest.Pair
	log       *testlog.Log
}

func newFortress(t *testing.T, tokens bool) *fortress {
	t.Helper()
	f := &fortress{t: t, authority: pkitest.New(t, "ours"), log: new(testlog.Log)}
	f.node = f.authority.Issue("node.sluice.test")
	port := secure.Port{Cert: f.node.Cert, Key: f.node.Key, CA: f.authority.File}
	grpcPort, httpPort, peerPort, adminPort := port, port, port, port
	grpcPort.Allow, httpPort.Allow = []string{"spiffe://test/gateway"}, []string{"spiffe://test/gateway"}
	peerPort.Allow, adminPort.Allow = []string{"*.sluice.test"}, []string{"operator.test"}
	if tokens {
		dir := t.TempDir()
		grpcPort.TokenFile = pkitest.Write(t, filepath.Join(dir, "gateways"), []byte(gatewayToken+"\n"))
		adminPort.TokenFile = pkitest.Write(t, filepath.Join(dir, "operators"), []byte(operatorToken+"\n"))
	}
	config := server.Config{
		GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", Admin: "127.0.0.1:0", MaxKeys: 1000, Secret: []byte("the secret of these tests"),
		Log:     f.log.Logger(slog.LevelInfo),
		Cluster: &cluster.Config{Name: "a", Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"},
		Ports:   server.Ports{GRPC: grpcPort, HTTP: httpPort, Peer: peerPort, Admin: adminPort},
	}
	server.SetPartitions(&config, partitions)
	node := startNode(t, config)
	f.Node = node
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := node.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return f
}

// A credential is what a caller uses to authenticate.
type credential struct {
	tls   *tls.Config // nil: plain text
	token string
}

func (c credential) dial(t *testing.T, address string) *grpc.ClientConn {
	t.Helper()
	creds := insecure.NewCredentials()
	if c.tls != nil {
		creds = credentials.NewTLS(c.tls)
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(creds)}
	if c.token != "" {
		options = append(options, grpc.WithPerRPCCredentials(client.Token(func() string { return c.token })))
	}
	return dialGRPC(t, address, options...)
}

// get makes an HTTP request, and returns the status and the body. The status is 0 if there was no answer.
func (c credential) get(t *testing.T, address, path string) (int, string) {
	t.Helper()
	transport := newTransport(t, c.tls)
	defer transport.CloseIdleConnections()
	scheme := "http"
	if c.tls != nil {
		scheme = "https"
	}
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", scheme+"://"+address+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Api-Key", "k")
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body)
}

// ask calls a gRPC service on each port, and returns the errors.
func (f *fortress) ask(c credential) (gateways, peers, operators error) {
	ctx, cancel := context.WithTimeout(f.t.Context(), testwait.Deadline)
	defer cancel()
	_, gateways = sluicev1.NewRateLimiterServiceClient(c.dial(f.t, f.Addr())).Check(ctx, &sluicev1.CheckRequest{Key: "k"})
	stream, peers := peerv1.NewPeerProofServiceClient(c.dial(f.t, f.Cluster().PeerAddr())).Prove(ctx)
	if peers == nil {
		_, peers = stream.Recv()
	}
	_, operators = adminv1.NewAdminServiceClient(c.dial(f.t, f.AdminAddr())).Members(ctx, &adminv1.MembersRequest{})
	return gateways, peers, operators
}

// shut reports whether err is that of a caller who was refused.
func shut(err error) bool {
	switch status.Code(err) {
	case codes.Unavailable: // the handshake failed: no handler of ours said that
		return reasonOf(err) == ""
	case codes.Unauthenticated:
		return reasonOf(err) == "INVALID_API_KEY"
	case codes.PermissionDenied:
		return reasonOf(err) == "FORBIDDEN"
	}
	return false
}

func reasonOf(err error) string {
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.GetDomain() == "sluice" {
			return info.GetReason()
		}
	}
	return ""
}

// Every port refuses callers without a valid certificate, with and without tokens.
func TestStrangersGetInNowhere(t *testing.T) {
	t.Parallel()
	for _, tokens := range []bool{false, true} {
		f := newFortress(t, tokens)
		theirs := pkitest.New(t, "theirs")
		wrong := theirs.Issue("spiffe://test/gateway", "node.sluice.test", "operator.test")
		expired := f.authority.IssueUntil(-time.Hour, "spiffe://test/gateway", "node.sluice.test", "operator.test")
		unlisted := f.authority.Issue("somebody.else.test")
		for who, c := range map[string]credential{
			"plain text":          {},
			"plain text, a token": {token: gatewayToken},
			"no certificate":      {tls: f.authority.Client(nil)},
			"a wrong token":       {tls: f.authority.Client(nil), token: "a token that nobody ever gave out"},
			"a wrong authority":   {tls: f.authority.Client(&wrong)},
			"an expired one":      {tls: f.authority.Client(&expired)},
			"a name not allowed":  {tls: f.authority.Client(&unlisted)},
		} {
			gateways, peers, operators := f.ask(c)
			for port, err := range map[string]error{"grpc": gateways, "peer": peers, "admin": operators} {
				if !shut(err) {
					t.Errorf("tokens %v, %s, at %s: %v", tokens, who, port, err)
				}
			}
			if code, _ := c.get(t, f.HTTPAddr(), "/v1/auth"); code != 0 && code != 503 {
				t.Errorf("tokens %v, %s, at /v1/auth: %d", tokens, who, code)
			}
			for port, at := range map[string][2]string{"http": {f.HTTPAddr(), "/v1/openapi.yaml"}, "metrics": {f.AdminAddr(), "/metrics"}, "pprof": {f.AdminAddr(), "/debug/pprof/"}} {
				if code, body := c.get(t, at[0], at[1]); code != 0 && code != 401 && code != 403 && code != 503 {
					t.Errorf("tokens %v, %s, at %s: %d %s", tokens, who, port, code, body)
				}
			}
		}
		// The error names the problem, and has the contract's form.
		_, _, operators := f.ask(credential{tls: f.authority.Client(&unlisted)})
		if status.Code(operators) != codes.PermissionDenied || reasonOf(operators) != "FORBIDDEN" {
			t.Errorf("a caller whose name is not allowed gets %v", operators)
		}
		if code, body := (credential{tls: f.authority.Client(nil)}).get(t, f.AdminAddr(), "/metrics"); code != 401 || !strings.Contains(body, `"error":"invalid_api_key"`) {
			t.Errorf("a caller without a certificate gets %d %s", code, body)
		}
	}
}

// A caller that one port allows is refused by the others.
func TestEachPortHasItsOwnCallers(t *testing.T) {
	t.Parallel()
	f := newFortress(t, true)
	gateway, node, operator := f.authority.Issue("spiffe://test/gateway"), f.authority.Issue("b.sluice.test"), f.authority.Issue("operator.test")
	const (
		grpcPort = 1 << iota
		peerPort
		adminPort
	)
	for who, c := range map[string]struct {
		credential
		opens int
	}{
		"a gateway":            {credential{tls: f.authority.Client(&gateway)}, grpcPort},
		"a node":               {credential{tls: f.authority.Client(&node)}, peerPort},
		"an operator":          {credential{tls: f.authority.Client(&operator)}, adminPort},
		"a gateway's token":    {credential{tls: f.authority.Client(nil), token: gatewayToken}, grpcPort},
		"an operator's token":  {credential{tls: f.authority.Client(nil), token: operatorToken}, adminPort},
		"a node with a token":  {credential{tls: f.authority.Client(&node), token: gatewayToken}, peerPort | grpcPort},
		"an operator's, plain": {credential{token: operatorToken}, 0},
	} {
		gateways, peers, operators := f.ask(c.credential)
		if open := gateways == nil; open != (c.opens&grpcPort != 0) || !open && !shut(gateways) {
			t.Errorf("%s, at grpc: %v", who, gateways)
		}
		if open := peers == nil; open != (c.opens&peerPort != 0) || !open && !shut(peers) {
			t.Errorf("%s, at peer: %v", who, peers) // an accepted caller is asked to prove the cluster secret
		}
		if open := operators == nil; open != (c.opens&adminPort != 0) || !open && !shut(operators) {
			t.Errorf("%s, at admin: %v", who, operators)
		}
	}
	ours := credential{tls: f.authority.Client(&gateway)}
	if code, _ := ours.get(t, f.HTTPAddr(), "/v1/auth"); code != http.StatusOK {
		t.Errorf("a gateway, at http: %d", code)
	}
	if code, body := (credential{tls: f.authority.Client(nil)}).get(t, f.HTTPAddr(), "/readyz"); code != http.StatusOK && code != http.StatusServiceUnavailable {
		t.Errorf("a health check of http, for anybody: %d %s", code, body)
	}
	health := healthgrpc.NewHealthClient(credential{tls: f.authority.Client(nil)}.dial(t, f.Addr()))
	if _, err := health.Check(t.Context(), new(healthgrpc.HealthCheckRequest)); err != nil {
		t.Errorf("health, for anybody where tokens are good: %v", err)
	}
}

// The gateways' port does not have the services for operators and nodes.
func TestServicesAreOnTheirPortOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		m := c.start("a", func(config *server.Config) { config.Admin = "127.0.0.1:0" })
		if _, err := adminv1.NewAdminServiceClient(m.conn).Members(t.Context(), new(adminv1.MembersRequest)); status.Code(err) != codes.Unimplemented {
			t.Errorf("operators' on the gateways' port: %v", err)
		}
		stream, err := peerv1.NewPeerServiceClient(m.conn).Frames(t.Context(), new(peerv1.FramesRequest))
		if err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.Unimplemented {
			t.Errorf("nodes' on the gateways' port: %v", err)
		}
		if _, err := sluicev1.NewRateLimiterServiceClient(credential{}.dial(t, m.AdminAddr())).Check(t.Context(), &sluicev1.CheckRequest{Key: "k"}); status.Code(err) != codes.Unimplemented {
			t.Errorf("gateways' on the operators' port: %v", err)
		}
	})
}

// Nodes with certificates form a cluster with common counts. A node without a certificate cannot join.
func TestClusterOverTLS(t *testing.T) {
	t.Parallel()
	authority := pkitest.New(t, "nodes")
	c := newNodes(t)
	secured := func(a *pkitest.Authority, name string) func(*server.Config) {
		pair := a.Issue(name)
		return func(config *server.Config) {
			config.Ports.Peer = secure.Port{Cert: pair.Cert, Key: pair.Key, CA: a.File, Allow: []string{"*.nodes.test"}}
		}
	}
	c.start("a", secured(authority, "a.nodes.test"))
	c.start("b", secured(authority, "b.nodes.test"))
	c.start("c", secured(authority, "c.nodes.test"))
	for n := 1; n <= 3; n++ {
		for i := range 60 {
			if d := c.any(i+n).check(t, key(i)); !d.Allowed || int(d.Remaining) != 10-n {
				t.Fatalf("%s: %v", key(i), d)
			}
		}
	}
	c.stop("a")
	for i := range 60 {
		if d := c.any(i).check(t, key(i)); !d.Allowed || d.Remaining != 6 {
			t.Fatalf("%s, after a node has left: %v", key(i), d)
		}
	}
}

// No call fails while certificates are replaced, whether files or links to them change.
func TestCertificatesAreReplacedUnderLoad(t *testing.T) {
	shorttest.Skip(t)
	inParallelBubble(t, func(t *testing.T) {
		f := newFortress(t, false)
		gateway := f.authority.Issue("spiffe://test/gateway")
		ctx, stop := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		calls := 0
		go func() {
			defer close(failed)
			for ctx.Err() == nil {
				conn := credential{tls: f.authority.Client(&gateway)}.dial(t, f.Addr())
				rpc := sluicev1.NewRateLimiterServiceClient(conn)
				for range 5 {
					calls++
					if _, err := rpc.Check(context.Background(), &sluicev1.CheckRequest{Key: "k"}); err != nil {
						failed <- err
						break
					}
				}
				_ = conn.Close()
				time.Sleep(20 * time.Millisecond)
			}
		}()
		first := f.shown(gateway)
		pkitest.Write(t, f.node.Cert, []byte("no certificate"))
		f.log.Await(t, "keeping the previous ones")
		f.authority.IssueTo(f.node, time.Hour, "node.sluice.test")
		testwait.Until(t, "the new certificate is served", func() bool { return !bytes.Equal(f.shown(gateway), first) })
		stop()
		if err := <-failed; err != nil {
			t.Errorf("after %d calls: %v", calls, err)
		}
		if calls == 0 {
			t.Error("there was no load")
		}
	})
}

// shown returns the certificate that the gateways' port presents.
func (f *fortress) shown(p pkitest.Pair) []byte {
	f.t.Helper()
	config := f.authority.Client(&p)
	config.NextProtos = []string{"h2"}
	return servedCertificate(f.t, f.Addr(), config)
}
