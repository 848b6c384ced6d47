package server_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

const oldToken, newToken = "the old token, long enough", "the new token, long enough"

// load asks the same again and again.
type load struct {
	name          string
	calls, failed atomic.Int64
	first         atomic.Pointer[error] // why a call failed
}

// run makes a call every 5 ms, or every 30 ms under the race detector, until ctx ends. It records
// the first error, and needs a bubble.
func (l *load) run(ctx context.Context, call func(ctx context.Context) error) {
	for ctx.Err() == nil {
		within, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := call(within)
		cancel()
		l.calls.Add(1)
		if err != nil {
			l.failed.Add(1)
			l.first.CompareAndSwap(nil, &err)
		}
		time.Sleep(30 * time.Millisecond / time.Duration(racetest.Few(6)))
	}
}

// A rotation is a cluster with every kind of certificate and token, and with clients that make calls all the time.
type rotation struct {
	t     *testing.T
	nodes *nodes
	logs  []*testlog.Log

	gateways, operators, peers, serving *identity
	grpcTokens, httpTokens, adminTokens *secret

	loads     []*load
	addresses sync.Map // of connections that a client with a configuration of its own has used
	working   sync.WaitGroup
}

func newRotation(t *testing.T) *rotation {
	r := &rotation{
		t: t, nodes: newNodes(t), gateways: newIdentity(t, "gateway"), operators: newIdentity(t, "operator"), peers: newIdentity(t, "peer"),
		serving: newIdentity(t, "node"), grpcTokens: newSecret(t), httpTokens: newSecret(t), adminTokens: newSecret(t),
	}
	for _, name := range []string{"a", "b", "c"} {
		log := new(testlog.Log)
		r.logs = append(r.logs, log)
		r.nodes.launch(name, func(c *server.Config) {
			port := func(callers *identity, own *identity) secure.Port {
				return secure.Port{Cert: own.pair.Cert, Key: own.pair.Key, CA: callers.trusted}
			}
			c.HTTP, c.Admin, c.Log, c.HTTPTokenFile = "127.0.0.1:0", "127.0.0.1:0", log.Logger(slog.LevelInfo), r.httpTokens.known
			c.Ports = server.Ports{GRPC: port(r.gateways, r.serving), HTTP: port(r.gateways, r.serving), Peer: port(r.peers, r.peers), Admin: port(r.operators, r.serving)}
			c.Ports.GRPC.TokenFile, c.Ports.Admin.TokenFile = r.grpcTokens.known, r.adminTokens.known
		})
	}
	r.nodes.settle()
	return r
}

// step makes a change to every certificate and token, and waits until all nodes use the changed files.
func (r *rotation) step(change func(i interface {
	trustBoth()
	renew()
	trustNew()
}), parts int) {

	r.t.Helper()
	before := make([]int, len(r.logs))
	count := func(l *testlog.Log) int { return strings.Count(l.String(), "reloaded certificates and tokens") }
	for i, log := range r.logs {
		before[i] = count(log)
	}
	for _, i := range []*identity{r.gateways, r.operators, r.peers, r.serving} {
		change(i)
	}
	for _, s := range []*secret{r.grpcTokens, r.httpTokens, r.adminTokens} {
		change(s)
	}
	testwait.Until(r.t, "the new files are in use", func() bool {
		for i, log := range r.logs {
			if count(log)-before[i] < parts {
				return false
			}
		}
		return true
	})
}

func (r *rotation) start(ctx context.Context, name string, call func(ctx context.Context) error) {
	l := &load{name: name}
	r.loads = append(r.loads, l)
	r.working.Go(func() { l.run(ctx, call) })
}

// more waits until each load has made this many further calls.
func (r *rotation) more(calls int64) {
	r.t.Helper()
	before := make([]int64, len(r.loads))
	for i, l := range r.loads {
		before[i] = l.calls.Load()
	}
	for i, l := range r.loads {
		testwait.Until(r.t, l.name+" asks on", func() bool { return l.calls.Load()-before[i] >= calls })
	}
}

// verdict fails the test if any call has failed.
func (r *rotation) verdict() {
	r.t.Helper()
	for _, l := range r.loads {
		r.t.Logf("%s: %d calls", l.name, l.calls.Load())
		if n := l.failed.Load(); n > 0 {
			r.t.Errorf("%s: %d of %d calls failed, the first: %v", l.name, n, l.calls.Load(), *l.first.Load())
		}
	}
}

// ownConfig returns the TLS configuration of a client that does not use package secure.
func (r *rotation) ownConfig(own *identity) *tls.Config {
	config := r.serving.old.Client(nil)
	if pem, err := os.ReadFile(r.serving.new.File); err != nil || !config.RootCAs.AppendCertsFromPEM(pem) {
		r.t.Fatal(err)
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(own.pair.Cert, own.pair.Key)
		return &pair, err
	}
	return config
}

// gateway makes calls as the command sluice gateway does. Some of them are runs.
func (r *rotation) gateway(ctx context.Context, name, target string, options ...client.Option) {
	c := newClient(r.t, target, options...)
	i := 0
	r.start(ctx, name, func(ctx context.Context) error {
		i++
		if _, err := c.Check(ctx, client.CheckRequest{Key: key(i % 100), Tier: "ten"}); err != nil {
			return err
		}
		if i%10 > 0 {
			return nil
		}
		// A check with its own metadata shows the present token. The other calls are on streams that keep the old one until it is removed.
		alone := metadata.AppendToOutgoingContext(ctx, "x-request-id", "alone")
		if _, err := c.Check(alone, client.CheckRequest{Key: key(i % 100), Tier: "ten"}); err != nil {
			return err
		}
		g, err := c.Acquire(ctx, client.AcquireRequest{Key: name + key(i), Tier: "ten", RunID: "run"})
		if err != nil {
			return err
		}
		return g.Lease.Release(ctx)
	})
}

// raw makes gRPC calls to one node, without package client. The other two nodes hold most of the keys.
func (r *rotation) raw(ctx context.Context) {
	conn := credential{tls: r.ownConfig(r.gateways)}.dial(r.t, r.nodes.any(1).Addr())
	rpc, i := sluicev1.NewRateLimiterServiceClient(conn), 0
	r.start(ctx, "a gRPC client with a TLS configuration of its own", func(ctx context.Context) error {
		i++
		var p peer.Peer
		_, err := rpc.Check(ctx, &sluicev1.CheckRequest{Key: key(i % 100), Tier: "ten"}, grpc.Peer(&p))
		if p.LocalAddr != nil {
			r.addresses.Store(p.LocalAddr.String(), true)
		}
		return err
	})
}

func (r *rotation) http(ctx context.Context, name, url string, own *identity, header string, token func() string) {
	transport := newTransport(r.t, r.ownConfig(own))
	transport.ForceAttemptHTTP2 = strings.Contains(name, "HTTP/2")
	transport.DisableCompression = true // compressing the metrics would take a tenth of the test's time
	r.t.Cleanup(transport.CloseIdleConnections)
	r.start(ctx, name, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, "GET", url, nil)
		if err != nil {
			return err
		}
		req.Header.Set("X-Api-Key", "k")
		if token != nil {
			req.Header.Set(header, token())
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusTooManyRequests {
			return errors.New(resp.Status)
		}
		return nil
	})
}

// dialOptions returns the options with which a command connects.
func (r *rotation) dialOptions(d secure.Dialer) []grpc.DialOption {
	opened, err := d.Open(slog.New(slog.DiscardHandler))
	if err != nil {
		r.t.Fatal(err)
	}
	return securerpc.OptionsOver(opened, dialer(r.t))
}

func (r *rotation) operator(ctx context.Context, name string, d secure.Dialer, token func() string) {
	options := r.dialOptions(d)
	if token != nil {
		options = append(options, grpc.WithPerRPCCredentials(client.Token(token)))
	}
	rpc := adminv1.NewAdminServiceClient(dialGRPC(r.t, r.nodes.any(2).AdminAddr(), options...))
	r.start(ctx, name, func(ctx context.Context) error {
		res, err := rpc.Members(ctx, new(adminv1.MembersRequest))
		if err == nil && len(res.GetMembers()) != 3 {
			err = fmt.Errorf("%d members", len(res.GetMembers()))
		}
		return err
	})
}

// Every certificate, authority and token is replaced in a running cluster, by the steps of docs/security.md: trust
// both, use the new one, trust only the new one.
func TestNoCallFailsWhileCertificatesAndTokensAreRotated(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		r := newRotation(t)
		ctx, stop := context.WithCancel(t.Context())
		defer r.working.Wait()
		defer stop()
		showing := func(own *identity) secure.Dialer {
			return secure.Dialer{CA: r.serving.trusted, Cert: own.pair.Cert, Key: own.pair.Key}
		}
		ours, onlyTrust := r.dialOptions(showing(r.gateways)), r.dialOptions(secure.Dialer{CA: r.serving.trusted})
		at := r.nodes.any(0)
		r.gateway(ctx, "a gateway of the commands", at.Addr(), client.WithDialOptions(ours...))
		r.gateway(ctx, "a gateway with a token", at.Addr(), client.WithDialOptions(onlyTrust...), client.WithToken(r.grpcTokens.token()))
		r.gateway(ctx, "a gateway with a TLS configuration of its own", at.Addr(), client.WithTLS(r.ownConfig(r.gateways)))
		r.raw(ctx)
		r.http(ctx, "a gateway over HTTP/1.1", "https://"+at.HTTPAddr()+"/v1/auth", r.gateways, httpauth.TokenHeader, r.httpTokens.token())
		r.http(ctx, "a gateway over HTTP/2", "https://"+at.HTTPAddr()+"/v1/auth", r.gateways, httpauth.TokenHeader, r.httpTokens.token())
		r.http(ctx, "metrics", "https://"+at.AdminAddr()+"/metrics", r.operators, "", nil)
		r.operator(ctx, "an operator with a certificate", showing(r.operators), nil)
		r.operator(ctx, "an operator with a token", secure.Dialer{CA: r.serving.trusted}, r.adminTokens.token())
		r.more(20)

		type kind = interface {
			trustBoth()
			renew()
			trustNew()
		}
		r.step(func(k kind) { k.trustBoth() }, 4+3) // authorities of callers on four ports, and three files of tokens
		r.more(20)
		r.step(func(k kind) { k.renew() }, 4)
		testwait.Until(t, "clients show the new tokens", func() bool {
			return r.grpcTokens.replaced() && r.httpTokens.replaced() && r.adminTokens.replaced()
		})
		r.more(2) // calls with the old ones have ended
		r.step(func(k kind) { k.trustNew() }, 4+3)
		testwait.Until(t, "a client that does not follow its files was sent away", func() bool {
			n := 0
			r.addresses.Range(func(any, any) bool { n++; return true })
			return n > 1
		})
		r.more(int64(max(racetest.Few(100), 20)))
		stop()
		r.working.Wait()
		r.verdict()
	})
}

// cert-manager writes a certificate and its authority into the same Secret. Both change at once, but on each machine at
// a different time.
func TestNoCallFailsWhileNodesTrustDifferentAuthorities(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		c := newNodes(t)
		r := &rotation{t: t, nodes: c}
		old, next := pkitest.New(t, "old"), pkitest.New(t, "new")
		own := map[string]secure.Port{}
		for _, name := range []string{"a", "b", "c"} {
			pair, log := old.Issue("node.test"), new(testlog.Log)
			trusted := filepath.Join(t.TempDir(), "ca.pem")
			pkitest.Copy(t, trusted, old.File)
			own[name] = secure.Port{Cert: pair.Cert, Key: pair.Key, CA: trusted}
			r.logs = append(r.logs, log)
			c.launch(name, func(config *server.Config) { config.Ports.Peer, config.Log = own[name], log.Logger(slog.LevelInfo) })
		}
		c.settle()
		ctx, stop := context.WithCancel(t.Context())
		defer r.working.Wait()
		defer stop()
		r.gateway(ctx, "a gateway", c.any(0).Addr())
		for i, name := range []string{"a", "b", "c"} {
			next.IssueTo(pkitest.Pair{Cert: own[name].Cert, Key: own[name].Key}, time.Hour, "node.test")
			pkitest.Copy(t, own[name].CA, next.File)
			if i < 2 { // it finds that the others are not as far
				r.logs[i].Await(t, "the existing connection keeps using the previous ones")
			}
			r.more(20)
		}
		stop()
		r.working.Wait()
		r.verdict()
		c.settle()
	})
}

// A node reads the gossip keys only when it starts. So docs/security.md changes them by three rolling restarts.
func TestNoCallFailsWhileGossipKeysAreRotated(t *testing.T) {
	inParallelBubble(t, func(t *testing.T) {
		oldKey, newKey := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
		c := newNodes(t)
		with := func(keys ...[]byte) func(*server.Config) {
			return func(config *server.Config) { config.Cluster.GossipKeys = keys }
		}
		names := []string{"a", "b", "c"}
		var addresses []string
		for _, name := range names {
			addresses = append(addresses, c.launch(name, with(oldKey)).Addr())
		}
		c.settle()

		ctx, stop := context.WithCancel(t.Context())
		r := &rotation{t: t, nodes: c}
		defer r.working.Wait()
		defer stop()
		r.gateway(ctx, "a gateway", strings.Join(addresses, ","))
		for _, keys := range someOf([][][]byte{{oldKey, newKey}, {newKey, oldKey}, {newKey}}) {
			for _, name := range names {
				c.stop(name)
				c.start(name, with(keys...))
				r.more(10)
			}
		}
		stop()
		r.working.Wait()
		r.verdict()
	})
}
