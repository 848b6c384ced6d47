package client_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// load makes checks from several goroutines. made returns their number so far; stop ends them. A check that
// fails fails the test.
func load(t *testing.T, c *client.Client) (made func() int64, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var (
		calls atomic.Int64
		all   sync.WaitGroup
	)
	for g := range 8 {
		all.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				asked := context.Background()
				if i%8 == 0 {
					asked = alone(asked)
				}
				d, err := c.Check(asked, client.CheckRequest{Key: fmt.Sprint("key-", g, "-", i%50)})
				if err != nil || !d.Allowed || !d.Decided() {
					t.Errorf("a call failed: %+v, %v", d, err)
					return
				}
				calls.Add(1)
			}
		})
	}
	return calls.Load, func() {
		cancel()
		all.Wait()
	}
}

// Over real connections and under load no call fails when a node drains, leaves, is killed or hangs, and the other node
// is asked.
func TestNoCallFailsWhenANodeGoes(t *testing.T) {
	shorttest.Skip(t)
	for name, goes := range map[string]func(*testing.T, *fakelimiter.Cluster){
		"drains and leaves": func(t *testing.T, cluster *fakelimiter.Cluster) {
			cluster.Drain(0)
			cluster.Nodes[0].Leave()
		},
		"leaves unannounced": func(t *testing.T, cluster *fakelimiter.Cluster) { cluster.Nodes[0].Leave() },
		"is killed":          func(t *testing.T, cluster *fakelimiter.Cluster) { cluster.Nodes[0].Stop() },
		"hangs":              func(t *testing.T, cluster *fakelimiter.Cluster) { cluster.Nodes[0].Hang() },
	} {
		t.Run(name, func(t *testing.T) {
			cluster := fakelimiter.StartCluster(t, 2)
			cluster.Units = 1_000_000_000
			c := clusterClient(t, cluster.Target(), client.WithTimeout(testwait.Deadline))
			made, stop := load(t, c)
			defer stop()
			testwait.Until(t, "both nodes are asked", func() bool {
				asked := cluster.Asked("Check")
				return asked[0] > 100 && asked[1] > 100
			})
			goes(t, cluster)
			before := made()
			testwait.Until(t, "calls go on", func() bool { return made() > before+2000 })
			stop()
			used, calls := int64(cluster.Used()), made()
			t.Logf("%d calls, %d units counted", calls, used)
			if used < calls {
				t.Errorf("%d calls were allowed, %d counted", calls, used)
			}
			// Only what was on its way to the node may have been counted twice.
			if used > calls+100 {
				t.Errorf("%d calls were counted as %d", calls, used)
			}
		})
	}
}

// One address of the target has no node.
func TestDeadAddressIsPassedOver(t *testing.T) {
	cluster := fakelimiter.StartCluster(t, 3)
	cluster.Nodes[0].Stop()
	cluster.ChangeTopology(func(topology *sluicev1.WatchResponse) {
		for p := range topology.Holders {
			topology.Holders[p] = 2
		}
	})
	c := clusterClient(t, cluster.Target(0, 1), client.WithTimeout(testwait.Deadline))
	for range 20 {
		mustCheck(t, c, "k")
	}
}

// Over real connections, every check for a node that hangs is decided by the other node.
// TestHangingNode covers the default timeout and how long the checks take.
func TestHangingNodeOverLoopback(t *testing.T) {
	shorttest.Skip(t)
	cluster := fakelimiter.StartCluster(t, 2)
	c := clusterClient(t, cluster.Target(), client.WithTimeout(testwait.Deadline))
	key := cluster.Key(0)
	testwait.Until(t, "the key goes to its holder", func() bool {
		before := cluster.Asked("Check")[0]
		_, err := c.Check(t.Context(), client.CheckRequest{Key: key})
		return err == nil && cluster.Asked("Check")[0] > before
	})
	cluster.Nodes[0].Hang()
	for range 100 {
		mustCheck(t, c, key)
	}
}
