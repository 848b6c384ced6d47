package server_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
	"github.com/overten/sluice/server"
)

// Other nodes know the address of one that restarts, and may ask for its status while it starts. The race detector judges.
func TestAStartingNodeAnswersForItsStatus(t *testing.T) {
	all, address := newNodes(t), closedPort(t)
	eager := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 100 * time.Microsecond, Multiplier: 1, MaxDelay: time.Millisecond}, MinConnectTimeout: time.Minute}
	conn := dialGRPC(t, address, grpc.WithConnectParams(eager))
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	asking.Go(func() {
		if err := proveSecret(ctx, conn, address, all.secret()); err != nil {
			t.Error(err)
		}
		s, err := peerv1.NewPeerServiceClient(conn).Status(ctx, &peerv1.StatusRequest{})
		if err != nil || s.GetName() != "a" {
			t.Errorf("the status is %v, %v", s, err)
		}
	})
	all.launch("a", func(c *server.Config) { c.Cluster.Peer = address })
	asking.Wait()
}

// A node that has skipped a release ends with the remedy.
func TestANodeFailsBesideAReleaseThatIsTooOld(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := newNodes(t)
		n := all.launch("a")
		if err := n.Cluster().AdmitRelease("0.6.0", false); err != nil { // as gossip would, on meeting the old node
			t.Fatal(err)
		}
		secrets, err := limiter.NewSecrets(all.secret())
		if err != nil {
			t.Fatal(err)
		}
		conn := dialGRPC(t, n.Cluster().PeerAddr())
		hello := &peerv1.Hello{Protocol: 1, Name: "old", Boot: 1, Cluster: secrets.Fingerprint(), To: "a", Release: "0.5.0"}
		if _, err := peerv1.NewPeerServiceClient(conn).Frames(t.Context(), &peerv1.FramesRequest{Hello: hello}); err != nil {
			t.Fatal(err)
		}
		if err := testwait.Receive(t, "the node fails", n.Failed()); !errors.Is(err, peer.ErrOldRelease) {
			t.Errorf("the error is %v", err)
		}
	})
}
