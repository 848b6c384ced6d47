// Package servertest gives parts of a node to the tests and benchmarks of other layers.
package servertest

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/rpc"
)

// NewClock returns a node's default clock, for a test that wants to move it.
func NewClock() func() (now limiter.Instant, wall time.Time) { return rpc.NewClock() }

// NewGRPCServer returns a server without services that has the options of a node's gRPC port, and
// then the given ones. It must serve a listener from [Listen].
func NewGRPCServer(options ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append(rpc.Options(), options...)...)
}

// Listen returns a listener whose connections are read as those of a node's gRPC port are.
func Listen(lis net.Listener) net.Listener { return rpc.Listen(lis) }

// ServeGRPC serves the gRPC API of a small node without a cluster on lis, until the test ends. The
// node looks keys up with the given configuration, so it can run on a network in memory.
func ServeGRPC(t testing.TB, lis net.Listener, p *policy.Policy, lookups lookup.Config, log *slog.Logger) {
	t.Helper()
	const maxKeys, partitions = 10_000, 7
	secrets, err := limiter.NewSecrets([]byte("the secret of the test's node"))
	if err != nil {
		t.Fatal(err)
	}
	var decider *decide.Service
	table, err := limiter.NewTable(limiter.Config{
		Partitions: partitions, MaxKeys: maxKeys, LargestLimit: p.LargestLimit(),
		Tier: func(ref string) *limiter.Tier { return decider.Tier(ref) },
	})
	if err != nil {
		t.Fatal(err)
	}
	clock := rpc.NewClock()
	table.SetWallClock(clock())
	cache := lookup.New(lookups)
	t.Cleanup(cache.Close)
	decider = decide.New(decide.Config{
		Table: table, Hasher: limiter.NewHasher(secrets, partitions), Sealer: limiter.NewSealer(secrets, partitions),
		Policy: p, Clock: clock, Log: log, Lookups: cache,
	})
	port := rpc.NewServer(rpc.Config{Decider: decider})
	served := make(chan error, 1)
	go func() { served <- port.Serve(lis) }()
	t.Cleanup(func() {
		_ = port.Shutdown(context.Background())
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
}
