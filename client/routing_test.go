package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// clusterBubble runs f in a synctest bubble, with a cluster in memory and a client that knows its topology.
func clusterBubble(t *testing.T, nodes int, f func(*testing.T, *fakelimiter.Cluster, *client.Client), opts ...client.Option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := fakelimiter.StartClusterInMemory(t, nodes)
		c := clusterClient(t, cluster.Target(), append(opts, client.WithDialOptions(cluster.DialOption()))...)
		pass(time.Second)
		f(t, cluster, c)
	})
}

func clusterClient(t testing.TB, target string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(target, append([]client.Option{client.WithLogger(slog.New(slog.DiscardHandler))}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func mustCheck(t *testing.T, c *client.Client, key string) {
	t.Helper()
	if d, err := c.Check(t.Context(), client.CheckRequest{Key: key}); err != nil || !d.Allowed || !d.Decided() {
		t.Fatalf("Check(%q) = %+v, %v", key, d, err)
	}
}

// The checks for one of several nodes share one stream, so that more of them share a message. Those for a single node
// share two, so that two of its cores can decide.
func TestStreamsOfANode(t *testing.T) {
	for nodes, want := range map[int]int32{1: 2, 3: 3} {
		var streams atomic.Int32
		clusterBubble(t, nodes, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
			cluster.Before("CheckStream", func(context.Context, proto.Message) error {
				streams.Add(1)
				return nil
			})
			for i := range 30 {
				mustCheck(t, c, fmt.Sprint("key-", i))
			}
		})
		if got := streams.Load(); got != want {
			t.Errorf("%d streams to %d nodes, want %d", got, nodes, want)
		}
	}
}

func TestCallsGoToTheHolder(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		var leases []*client.Lease
		keys := map[string]string{} // by lease
		for i := range 60 {
			key := fmt.Sprint("key-", i)
			mustCheck(t, c, key)
			if _, err := c.Check(alone(t.Context()), client.CheckRequest{Key: key}); err != nil {
				t.Fatal(err)
			}
			leases = append(leases, acquire(t, c, client.AcquireRequest{Key: key, RunID: key}))
			keys[leases[i].ID()] = key
		}
		for i, call := range cluster.Calls("Check") {
			if want := cluster.Partition(call.Request.(*sluicev1.CheckRequest).GetKey()) % 3; call.Node != want || call.Stream != (i%2 == 0) {
				t.Errorf("%v, by stream %v, came to node %d, want %d", call.Request, call.Stream, call.Node, want)
			}
		}
		for _, call := range cluster.Calls("Acquire") {
			if want := cluster.Partition(call.Request.(*sluicev1.AcquireRequest).GetKey()) % 3; call.Node != want {
				t.Errorf("%v came to node %d, want %d", call.Request, call.Node, want)
			}
		}

		pass(12 * time.Second)
		if got := fmt.Sprint(cluster.Asked("Renew")); got != "[1 1 1]" {
			t.Errorf("60 leases were renewed by calls %s, want one for each node", got)
		}
		for _, lease := range leases {
			if err := lease.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for _, call := range cluster.Calls("Release") {
			key := keys[call.Request.(*sluicev1.ReleaseRequest).GetLeaseId()]
			if want := cluster.Partition(key) % 3; call.Node != want {
				t.Errorf("the release of %s came to node %d, want %d", key, call.Node, want)
			}
		}
	})
}

func TestTopologyMovesAKey(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		key := cluster.Key(0)
		mustCheck(t, c, key)
		cluster.Move(key, 1)
		synctest.Wait()
		mustCheck(t, c, key)
		if got := fmt.Sprint(cluster.Asked("Check")); got != "[1 1]" {
			t.Errorf("the nodes were asked %s, want [1 1]", got)
		}
		// Where the holder is not known, any node will do.
		cluster.ChangeTopology(func(topology *sluicev1.WatchResponse) { clear(topology.Holders) })
		synctest.Wait()
		for range 50 {
			mustCheck(t, c, key)
		}
		if got := cluster.Asked("Check"); got[0] < 5 || got[1] < 5 {
			t.Errorf("without a holder the nodes were asked %v, want both now and then", got)
		}
	})
}

func TestDrainingNodeIsSpared(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		key := cluster.Key(0)
		cluster.Drain(0)
		synctest.Wait()
		for range 20 {
			mustCheck(t, c, key)
		}
		if got := fmt.Sprint(cluster.Asked("Check")); got != "[0 20]" {
			t.Errorf("the nodes were asked %s, the first drains", got)
		}
		// If all drain, they answer still.
		cluster.Drain(1)
		synctest.Wait()
		mustCheck(t, c, key)
	})
}

// From any node the client learns of all others.
func TestNodesThatTheTargetLacksAreLearned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := fakelimiter.StartClusterInMemory(t, 3)
		c := clusterClient(t, cluster.Target(1), client.WithDialOptions(cluster.DialOption()))
		pass(time.Second)
		for place := range 3 {
			mustCheck(t, c, cluster.Key(place))
		}
		if got := fmt.Sprint(cluster.Asked("Check")); got != "[1 1 1]" {
			t.Errorf("the nodes were asked %s", got)
		}
		// And is forgotten when it leaves.
		cluster.ChangeTopology(func(topology *sluicev1.WatchResponse) {
			topology.Nodes = topology.Nodes[:2]
			for p, place := range topology.Holders {
				if place == 3 {
					topology.Holders[p] = 1
				}
			}
		})
		pass(10 * time.Second)
		mustCheck(t, c, cluster.Key(2))
		if got := fmt.Sprint(cluster.Asked("Check")); got != "[2 1 1]" {
			t.Errorf("the nodes were asked %s, the last has left", got)
		}
	})
}

// Nodes may advertise addresses that only they can reach.
func TestUnreachableMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := fakelimiter.StartClusterInMemory(t, 2)
		cluster.ChangeTopology(func(topology *sluicev1.WatchResponse) {
			topology.Nodes[0].Address, topology.Nodes[1].Address = "10.9.9.1:1", "10.9.9.2:1"
		})
		c := clusterClient(t, cluster.Target(0), client.WithDialOptions(cluster.DialOption()))
		pass(time.Second)
		start := time.Now()
		for range 10 {
			mustCheck(t, c, cluster.Key(1))
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("the target's address took %v to be asked instead", took)
		}
	})
}

// An invalid topology changes nothing.
func TestTopologyNotUnderstood(t *testing.T) {
	for name, damage := range map[string]func(*sluicev1.WatchResponse){
		"no nodes":        func(topology *sluicev1.WatchResponse) { topology.Nodes = nil },
		"no address":      func(topology *sluicev1.WatchResponse) { topology.Nodes[1].Address = "" },
		"no such holder":  func(topology *sluicev1.WatchResponse) { topology.Holders[3] = 3 },
		"far holder":      func(topology *sluicev1.WatchResponse) { topology.Holders[3] = 1<<32 - 1 },
		"no routing key":  func(topology *sluicev1.WatchResponse) { topology.RoutingKey = nil },
		"bad routing key": func(topology *sluicev1.WatchResponse) { topology.RoutingKey = make([]byte, 17) },
	} {
		t.Run(name, func(t *testing.T) {
			clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
				cluster.ChangeTopology(damage)
				pass(5 * time.Second)
				mustCheck(t, c, cluster.Key(0))
				mustCheck(t, c, cluster.Key(1))
				if got := fmt.Sprint(cluster.Asked("Check")); got != "[1 1]" {
					t.Errorf("the nodes were asked %s", got)
				}
			})
		})
	}
}
