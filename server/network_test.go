package server_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// networks has the *gossiptest.Network of each *testing.T that runs in a bubble.
var networks sync.Map

// inBubble runs a test in virtual time, on a network in memory. The functions of this file use that
// network. Outside of inBubble they use real sockets on loopback.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	racetest.BubbleOnOneProcessor(t, onMemoryNetwork(test))
}

// inParallelBubble is inBubble on all processors, for tests of concurrent calls.
func inParallelBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, onMemoryNetwork(test))
}

func onMemoryNetwork(test func(t *testing.T)) func(t *testing.T) {
	return func(t *testing.T) {
		networks.Store(t, new(gossiptest.Network))
		t.Cleanup(func() {
			time.Sleep(time.Minute) // memberlist leaves its last probes to their timeouts
			networks.Delete(t)
		})
		test(t)
	}
}

// memoryNetwork returns the test's network, or nil if the test uses real sockets.
func memoryNetwork(t *testing.T) *gossiptest.Network {
	found, _ := networks.Load(t)
	network, _ := found.(*gossiptest.Network)
	return network
}

// startNode is server.Start on the test's network, unless c has its own.
func startNode(t *testing.T, c server.Config) *server.Node {
	t.Helper()
	if network := memoryNetwork(t); network != nil && (c.Cluster == nil || c.Cluster.Network == nil) {
		server.SetNetwork(&c, network)
	}
	node, err := server.Start(c)
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func listen(t *testing.T) (lis net.Listener) {
	t.Helper()
	var err error
	if network := memoryNetwork(t); network != nil {
		lis, err = network.Listen("127.0.0.1:0")
	} else {
		lis, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lis.Close() })
	return lis
}

// closedPort returns an address at which nothing listens.
func closedPort(t *testing.T) string {
	lis := listen(t)
	defer lis.Close()
	return lis.Addr().String()
}

func dialer(t *testing.T) func(ctx context.Context, address string) (net.Conn, error) {
	if network := memoryNetwork(t); network != nil {
		return network.Dial
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
}

// dialGRPC returns a connection that is closed when the test ends. It uses plain text unless the
// options have credentials.
func dialGRPC(t *testing.T, address string, options ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	defaults := []grpc.DialOption{grpc.WithContextDialer(dialer(t)), grpc.WithTransportCredentials(insecure.NewCredentials())}
	conn, err := grpc.NewClient("passthrough:///"+address, append(defaults, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// newClient returns a Go client that sends every call to a node, and is closed when the test ends.
func newClient(t *testing.T, target string, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(target, append(options,
		client.WithTimeout(5*time.Second), client.WithoutDenyCache(), client.WithDialOptions(grpc.WithContextDialer(dialer(t))))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// newTransport returns an HTTP transport. The caller closes its idle connections.
func newTransport(t *testing.T, config *tls.Config) *http.Transport {
	dial := dialer(t)
	return &http.Transport{
		TLSClientConfig: config,
		DialContext:     func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
	}
}

// servedCertificate returns the certificate that a TLS port presents.
func servedCertificate(t *testing.T, address string, config *tls.Config) []byte {
	t.Helper()
	raw, err := dialer(t)(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	config = config.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	conn := tls.Client(raw, config)
	defer conn.Close()
	if err := conn.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return conn.ConnectionState().PeerCertificates[0].Raw
}

// get requests a page in plain text. The status is 0 if there is no response.
func get(t *testing.T, address, path string) (status int, body string) {
	transport := newTransport(t, nil)
	transport.DisableKeepAlives = true
	resp, err := (&http.Client{Transport: transport, Timeout: testwait.Deadline}).Get("http://" + address + path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, strings.TrimSpace(string(b))
}
