package client_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A misrouted network leads to the first node of ours, and from all other addresses to the cluster in others.
type misrouted struct {
	ours   atomic.Pointer[fakelimiter.Cluster]
	others atomic.Pointer[fakelimiter.Cluster]
	dials  atomic.Int32 // of the other addresses
}

func newMisrouted(ours, others *fakelimiter.Cluster) *misrouted {
	m := new(misrouted)
	m.ours.Store(ours)
	m.others.Store(others)
	return m
}

func (m *misrouted) client(t *testing.T, opts ...client.Option) *client.Client {
	dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		if ours := m.ours.Load(); address == ours.Nodes[0].Address {
			return ours.DialNode(ctx, address)
		}
		m.dials.Add(1)
		return m.others.Load().DialNode(ctx, address)
	})
	return clusterClient(t, m.ours.Load().Target(0), append(opts, client.WithDialOptions(dial))...)
}

// otherClusters are changes to a topology. Each change also makes a new view.
var otherClusters = map[string]func(*sluicev1.WatchResponse){
	"other key": func(topology *sluicev1.WatchResponse) { topology.RoutingKey = []byte("another cluster!") },
	"same key":  func(*sluicev1.WatchResponse) {},
}

func checkForAMinute(t *testing.T, c *client.Client, key string) {
	t.Helper()
	for range 600 {
		mustCheck(t, c, key)
		pass(100 * time.Millisecond)
	}
}

func TestAnotherClusterDecidesNothing(t *testing.T) {
	for name, change := range otherClusters {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ours, others := fakelimiter.StartClusterInMemory(t, 2), fakelimiter.StartClusterInMemory(t, 2)
				others.ChangeTopology(change)
				c := newMisrouted(ours, others).client(t)
				checkForAMinute(t, c, ours.Key(1))
				ours.Nodes[0].Stop()
				pass(time.Minute)
				if d, err := c.Check(t.Context(), client.CheckRequest{Key: ours.Key(1)}); err == nil || others.Used() != 0 {
					t.Errorf("the other cluster counted %d requests, and the last result is %+v, %v", others.Used(), d, err)
				}
			})
		})
	}
}

func TestAnotherClusterTakesOverTheAddressOfAMember(t *testing.T) {
	for name, change := range otherClusters {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ours, others := fakelimiter.StartClusterInMemory(t, 2), fakelimiter.StartClusterInMemory(t, 2)
				others.ChangeTopology(change)
				network := newMisrouted(ours, ours)
				c := network.client(t)
				pass(time.Second)
				mustCheck(t, c, ours.Key(1))
				network.others.Store(others)
				ours.Nodes[1].Stop()
				pass(time.Second)
				checkForAMinute(t, c, ours.Key(1))
				if got := fmt.Sprint(ours.Asked("Check"), others.Asked("Check")); got != "[600 1] [0 0]" {
					t.Errorf("the nodes of the two clusters were asked %s", got)
				}
			})
		})
	}
}

// After a restart of all nodes the view is a new one, and the node that the target names may never come back.
func TestAMemberIsCalledAgainIfNoOtherNodeIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, restarted := fakelimiter.StartClusterInMemory(t, 2), fakelimiter.StartClusterInMemory(t, 2)
		restarted.ChangeTopology(otherClusters["same key"])
		network := newMisrouted(ours, ours)
		c := network.client(t)
		pass(time.Second)
		network.others.Store(restarted)
		ours.Nodes[0].Stop()
		ours.Nodes[1].Stop()
		pass(5 * time.Second)
		mustCheck(t, c, ours.Key(1))
	})
}

func TestTheTargetOverrulesMembersThatCameBackWithAnotherView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, others, moved := fakelimiter.StartClusterInMemory(t, 2), fakelimiter.StartClusterInMemory(t, 2), fakelimiter.StartClusterInMemory(t, 1)
		others.ChangeTopology(otherClusters["same key"])
		network := newMisrouted(ours, ours)
		c := network.client(t)
		pass(time.Second)
		network.others.Store(others)
		ours.Nodes[0].Stop()
		ours.Nodes[1].Stop()
		pass(5 * time.Second)
		network.ours.Store(moved)
		pass(5 * time.Second)
		checkForAMinute(t, c, ours.Key(1))
		if others.Used() != 0 {
			t.Errorf("the other cluster counted %d requests", others.Used())
		}
	})
}

func TestAMemberThatWasNeverReachedIsDialedSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours := fakelimiter.StartClusterInMemory(t, 2)
		network := newMisrouted(ours, fakelimiter.StartClusterInMemory(t, 1)) // which lacks the address
		c := network.client(t)
		pass(25 * time.Minute)
		before := network.dials.Load()
		pass(20 * time.Minute)
		if dials := network.dials.Load() - before; dials != 0 {
			t.Errorf("the member was dialed %d times in 20 minutes", dials)
		}
		network.others.Store(ours)
		pass(30 * time.Minute)
		mustCheck(t, c, ours.Key(1))
		if got := fmt.Sprint(ours.Asked("Check")); got != "[0 1]" {
			t.Errorf("once the member could be reached, the nodes were asked %s", got)
		}
	})
}

func TestMembersAreNotDialedFromBehindAProxy(t *testing.T) {
	for name, c := range map[string]struct {
		requiresTLS *bool
		options     []client.Option
		dials       int32
	}{
		"plain text":  {requiresTLS: new(false), dials: 1},
		"TLS proxy":   {requiresTLS: new(true)},
		"target only": {options: []client.Option{client.WithTargetOnly()}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := fakelimiter.StartClusterInMemory(t, 2)
				cluster.ChangeTopology(func(topology *sluicev1.WatchResponse) { topology.RequiresTls = c.requiresTLS })
				network := newMisrouted(cluster, cluster)
				checkForAMinute(t, network.client(t, c.options...), cluster.Key(1))
				if got := network.dials.Load(); got != c.dials {
					t.Errorf("the member was dialed %d times, want %d", got, c.dials)
				}
			})
		})
	}
}
