package server_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/cluster/peer"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
	"github.com/overten/sluice/server"
)

// Other nodes know the address of one that restarts, and may ask for its status while it starts. The race detector judges.
func TestAStartingNodeAnswersForItsStatus(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := lis.Addr().String()
	_ = lis.Close()
	eager := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 100 * time.Microsecond, Multiplier: 1, MaxDelay: time.Millisecond}, MinConnectTimeout: time.Minute}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(eager))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	asking.Go(func() {
		s, err := peerv1.NewPeerServiceClient(conn).Status(ctx, &peerv1.StatusRequest{}, grpc.WaitForReady(true))
		if err != nil || s.GetName() != "a" {
			t.Errorf("the status is %v, %v", s, err)
		}
	})
	newNodes(t).launch("a", func(c *server.Config) { c.Cluster.Peer = address })
	asking.Wait()
}

// A node that has skipped a release ends with the remedy.
func TestANodeFailsBesideAReleaseThatIsTooOld(t *testing.T) {
	n := newNodes(t).launch("a")
	conn, err := grpc.NewClient(n.Cluster().PeerAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	hello := &peerv1.Hello{Protocol: 1, Name: "old", Boot: 1, Cluster: n.Cluster().Secrets, To: "a", Abilities: []string{"ranks-histories", "settles-costs"}}
	if _, err := peerv1.NewPeerServiceClient(conn).Frames(ctx, &peerv1.FramesRequest{Hello: hello}); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-n.Failed():
		if !errors.Is(err, peer.ErrOldRelease) {
			t.Errorf("the error is %v", err)
		}
	case <-ctx.Done():
		t.Error("the node has not failed")
	}
}
