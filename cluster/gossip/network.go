package gossip

import (
	"context"
	"net"
	"net/netip"

	"github.com/hashicorp/memberlist"
)

// A Network replaces the sockets of the operating system, so that tests can run nodes in memory.
type Network interface {
	// Listen opens a TCP port at host:port.
	Listen(address string) (net.Listener, error)
	// Dial connects to the TCP port at host:port.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// ListenGossip opens a TCP port and the UDP port with the same number, and returns that number.
	ListenGossip(bind netip.AddrPort) (sockets memberlist.NodeAwareTransport, port int, err error)
}
