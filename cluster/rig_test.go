package cluster

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

func TestMain(m *testing.M) { gossiptest.VerifyTestMain(m) }

// inBubble runs a test with a virtual clock, on a network in memory.
func inBubble(t *testing.T, test func(t *testing.T, nw gossip.Network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist leaves running probes to their timeouts
		test(t, new(gossiptest.Network))
	})
}

// newClock returns a clock for Config.Clock.
func newClock() func() limiter.Instant {
	origin := time.Now()
	return func() limiter.Instant { return limiter.Instant(1000 * time.Hour).Add(time.Since(origin)) }
}

// configOf returns the configuration of a small node without tiers. With a nil network it uses
// real sockets.
func configOf(nw gossip.Network, name string, join ...string) Config {
	return Config{
		Name: name, Partitions: 31, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Join: join, Secret: []byte("the secret of the cluster"), MaxKeys: 1000,
		Rules: Rules{Policy: "p", Tier: func(string) *limiter.Tier { return nil }, Horizon: time.Minute, LargestLimit: 100},
		Clock: newClock(), Log: slog.New(slog.DiscardHandler), Network: nw,
	}
}

// startNode starts a node that is closed when the test ends.
func startNode(t *testing.T, c Config) *Node {
	t.Helper()
	n, err := Start(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
		defer cancel()
		if err := n.Close(ctx); err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
	})
	return n
}

// begin starts a node that joins others, and waits until each partition has a holder.
func begin(t *testing.T, nw gossip.Network, name string, log *testlog.Log, join ...string) *Node {
	t.Helper()
	c := configOf(nw, name, join...)
	c.Log = log.Logger(slog.LevelWarn)
	n := startNode(t, c)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	if err := n.AwaitSettled(ctx); err != nil {
		t.Fatalf("%s is not settled: %v", name, err)
	}
	return n
}
