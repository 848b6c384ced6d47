package client_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bubble runs f in a synctest bubble, where time passes only when all goroutines wait. The limiter has 10 units and 2
// slots.
func bubble(t *testing.T, f func(t *testing.T, limiter *fakelimiter.Limiter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, fakelimiter.Start(t)) })
}

func newClient(t *testing.T, limiter *fakelimiter.Limiter, opts ...client.Option) *client.Client {
	t.Helper()
	opts = append([]client.Option{
		client.WithDialOptions(limiter.DialOption()),
		client.WithLogger(slog.New(slog.DiscardHandler)),
	}, opts...)
	c, err := client.New(fakelimiter.Target, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// listen opens a free port on a network in memory, or on loopback if network is nil.
func listen(t *testing.T, network *memnet.Network) (listener net.Listener) {
	t.Helper()
	var err error
	if network != nil {
		listener, err = network.Listen("127.0.0.1:0")
	} else {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// over makes a client connect over a network in memory.
func over(network *memnet.Network) client.Option {
	return client.WithDialOptions(grpc.WithContextDialer(network.Dial))
}

// unconnected is client.New for a test that needs no node. The client's network is empty.
func unconnected(opts ...client.Option) (*client.Client, error) {
	return client.New("127.0.0.1:1", append(opts, over(new(memnet.Network)))...)
}

func acquire(t *testing.T, c *client.Client, req client.AcquireRequest) *client.Lease {
	t.Helper()
	g, err := c.Acquire(t.Context(), req)
	if err != nil || !g.Granted || g.Lease == nil {
		t.Fatalf("Acquire(%q) = %+v, %v; want a lease", req.RunID, g, err)
	}
	return g.Lease
}

func isLost(l *client.Lease) bool {
	select {
	case <-l.Lost():
		return true
	default:
		return false
	}
}

// pass lets d go by in a bubble, and waits until everything that happens by then is done.
func pass(d time.Duration) {
	synctest.Sleep(d)
}

func canceled(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

// during returns a Hook that calls f and lets the call go on.
func during(f func()) fakelimiter.Hook {
	return func(context.Context, proto.Message) error {
		f()
		return nil
	}
}
