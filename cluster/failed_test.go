package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// Other nodes take a refused connection as proof that a process has ended, so a node whose port fails must end.
func TestANodeFailsWithItsPortForOtherNodes(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	origin := time.Now()
	n, err := Start(Config{
		Name: "a", Partitions: 31, Gossip: "127.0.0.1:0", Secrets: 1, MaxKeys: 1000, Log: slog.New(slog.DiscardHandler),
		Rules:  Rules{Policy: "p", Tier: func(string) *limiter.Tier { return nil }, Horizon: time.Minute, LargestLimit: 100},
		Clock:  func() limiter.Instant { return limiter.Instant(1000 * time.Hour).Add(time.Since(origin)) },
		Listen: func(string) (net.Listener, error) { return lis, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	lis.Close()
	select {
	case err := <-n.Failed():
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("the error is %v", err)
		}
	case <-ctx.Done():
		t.Error("the node has not failed")
	}
	if err := n.Close(ctx); err != nil {
		t.Error(err)
	}
}
