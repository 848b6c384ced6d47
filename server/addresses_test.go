package server_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/server"
)

// The error for an invalid address names the field, and says what to write instead.
func TestAddressesAreChecked(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*server.Config){
		`GRPC: "127.0.0.1" has no port`:                                             func(c *server.Config) { c.GRPC = "127.0.0.1" },
		`HTTP: "http://127.0.0.1:0" is a URL: write 127.0.0.1`:                      func(c *server.Config) { c.HTTP = "http://127.0.0.1:0" },
		`Admin: "7090" is a port without a host`:                                    func(c *server.Config) { c.Admin = "7090" },
		`Cluster.Peer: "127.0.0.1:99999" has a port`:                                func(c *server.Config) { c.Cluster.Peer = "127.0.0.1:99999" },
		`Cluster.Gossip: "127.0.0.1" has no port`:                                   func(c *server.Config) { c.Cluster.Gossip = "127.0.0.1" },
		`Cluster.Advertise: "10.0.0.1:7946" is not a valid host`:                    func(c *server.Config) { c.Cluster.Advertise = "10.0.0.1:7946" },
		`Cluster.Join: "tcp://seed:7946" is a URL: write seed:7946`:                 func(c *server.Config) { c.Cluster.Join = []string{"a:1", "tcp://seed:7946"} },
		`Cluster.Join: "a:1 b:2" contains a space (separate addresses with commas)`: func(c *server.Config) { c.Cluster.Join = []string{"a:1 b:2"} },
	} {
		c := server.Config{
			GRPC: "127.0.0.1:0", MaxKeys: 1, Log: slog.New(slog.DiscardHandler),
			Cluster: &cluster.Config{Name: "a", Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"},
		}
		spoil(&c)
		node, err := server.Start(c)
		if err == nil {
			_ = node.Shutdown(context.Background())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
