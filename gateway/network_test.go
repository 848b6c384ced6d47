package gateway_test

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/servertest"
)

// A network connects the parts of a rig. It is a *memnet.Network in a bubble, and loopback outside.
type network interface {
	Listen(address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// loopback is the network of real sockets.
type loopback struct{}

func (loopback) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (loopback) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// newMemoryNetwork returns a network for a test in a bubble.
func newMemoryNetwork(t testing.TB) *memnet.Network {
	t.Helper()
	if !inBubble() {
		t.Fatal("run the test in synctest.Test, or set the rig's network to loopback{}")
	}
	// net/http sleeps before it closes some connections, and a bubble's clock stops when its test ends.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	return new(memnet.Network)
}

// inBubble reports whether the caller runs in a bubble, whose clock starts in the year 2000.
func inBubble() bool { return time.Now().UTC().Year() == 2000 }

// runInBubble runs a subtest in a bubble of its own.
func runInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// wantElapsed requires that exactly this much of a bubble's time has passed since start.
func wantElapsed(t testing.TB, start time.Time, want time.Duration) {
	t.Helper()
	if got := time.Since(start); got != want {
		t.Errorf("it took %v, want %v", got, want)
	}
}

// listen opens a free port, which is closed when the test ends.
func listen(t testing.TB, n network) net.Listener {
	t.Helper()
	if n == (loopback{}) && inBubble() {
		t.Fatal("a real socket would stop the bubble's clock")
	}
	l, err := n.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// startNode starts a node and returns its address. server.Start listens only on real sockets, so
// a node in memory is just the engine and the gRPC port.
func startNode(t testing.TB, n network, p *policy.Policy, log *slog.Logger) string {
	t.Helper()
	if n == (loopback{}) {
		node, err := server.Start(server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 10_000, Log: log})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = node.Shutdown(context.Background()) })
		return node.Addr()
	}
	l := listen(t, n)
	servertest.ServeGRPC(t, l, p, lookup.Config{Log: log, Dial: n.(*memnet.Network).Dial}, log)
	return l.Addr().String()
}

// newUpstream returns a server that the caller starts. It is closed when the test ends.
func newUpstream(t testing.TB, n network, handler http.HandlerFunc) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: listen(t, n), Config: &http.Server{Handler: handler, MaxHeaderValueCount: http.DefaultMaxHeaderBytes}}
	t.Cleanup(s.Close)
	return s
}

// startRawUpstream returns the URL of an upstream that sends response as soon as it has a request's
// header. It reads nothing more, and keeps its connections open until the test ends.
func startRawUpstream(t testing.TB, n network, response string) string {
	t.Helper()
	l := listen(t, n)
	ended := make(chan struct{})
	t.Cleanup(func() { close(ended) })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				if _, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
					io.WriteString(conn, response)
					<-ended
				}
			}()
		}
	}()
	return "http://" + l.Addr().String()
}
