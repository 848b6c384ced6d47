package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func setFirstNodeAside(cluster *fakelimiter.Cluster, aside bool) {
	cluster.ChangeTopology(func(t *sluicev1.WatchResponse) { t.Nodes[0].SetAside = aside })
	pass(time.Second)
}

func TestANodeThatIsSetAsideGetsNoCallsUntilItReturns(t *testing.T) {
	clusterBubble(t, 3, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.WorthWaiting.Store(true)
		setFirstNodeAside(cluster, true)
		lease := acquire(t, c, client.AcquireRequest{Key: cluster.Key(0)})
		cluster.Before("Check", stallFor(950*time.Millisecond)) // long enough for two hedges
		mustCheck(t, c, cluster.Key(0))
		pass(time.Minute)
		if err := lease.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, method := range []string{"Check", "Acquire", "Renew", "Release"} {
			if asked := cluster.Asked(method); asked[0] != 0 || asked[1]+asked[2] == 0 {
				t.Errorf("the nodes got %v calls of %s", asked, method)
			}
		}
		setFirstNodeAside(cluster, false)
		mustCheck(t, c, cluster.Key(0))
		if asked := cluster.Asked("Check"); asked[0] != 1 {
			t.Errorf("after the return, the nodes have got %v checks", asked)
		}
	})
}

func TestANodeThatIsSetAsideIsTheLastResort(t *testing.T) {
	forEachWaitingRig(t, func(t *testing.T, r waitingRig) {
		for _, n := range r.Nodes[1:] {
			n.Stop()
		}
		setFirstNodeAside(r.Cluster, true)
		r.wantAllowedAfter(t, 0)
		setOverload(r.Limiter, stallFor(stall))
		r.wantAllowedAfter(t, stall)
	})
}

func TestTheSubscriptionLeavesANodeThatIsSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := fakelimiter.StartClusterInMemory(t, 3)
		setFirstNodeAside(cluster, true)
		var watched atomic.Value
		note := grpc.WithStreamInterceptor(func(
			ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			watched.Store(conn.Target())
			return next(ctx, desc, conn, method, opts...)
		})
		clusterClient(t, cluster.Target(0), client.WithDialOptions(cluster.DialOption(), note))
		pass(time.Second)
		if got := watched.Load(); got != cluster.Target(1) && got != cluster.Target(2) {
			t.Errorf("the client watches %v", got)
		}
	})
}
