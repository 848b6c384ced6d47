package cluster

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A wildcardListener is on loopback, and says that it listens on all interfaces.
type wildcardListener struct{ net.Listener }

func (wildcardListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6unspecified, Port: 7071} }

// Others must get an address that they can dial. One that was given stays.
func TestPortsOnAllInterfacesAreAnnouncedAtTheIPOfGossip(t *testing.T) {
	origin := time.Now()
	n, err := Start(Config{
		Name: "a", Partitions: 31, Gossip: "127.0.0.1:0", GRPC: "0.0.0.0:7070", Admin: "127.0.0.2:7090",
		Secrets: 1, MaxKeys: 1000, Log: slog.New(slog.DiscardHandler),
		Rules: Rules{Policy: "p", Tier: func(string) *limiter.Tier { return nil }, Horizon: time.Minute, LargestLimit: 100},
		Clock: func() limiter.Instant { return limiter.Instant(1000 * time.Hour).Add(time.Since(origin)) },
		Listen: func(string) (net.Listener, error) {
			lis, err := net.Listen("tcp", "127.0.0.1:0")
			return wildcardListener{lis}, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(context.Background())
	if m := n.meta(); m.Peer != "127.0.0.1:7071" || m.GRPC != "127.0.0.1:7070" || m.Admin != "127.0.0.2:7090" {
		t.Errorf("it announces peer %s, gRPC %s and admin %s", m.Peer, m.GRPC, m.Admin)
	}
}
