package cluster

import (
	"net"
	"testing"
)

// A wildcardListener is on loopback, and says that it listens on all interfaces.
type wildcardListener struct{ net.Listener }

func (wildcardListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv6unspecified, Port: 7071} }

// Others must get an address that they can dial. One that was given stays.
func TestPortsOnAllInterfacesAreAnnouncedAtTheIPOfGossip(t *testing.T) {
	c := configOf(nil, "a")
	c.GRPC, c.Admin = "0.0.0.0:7070", "127.0.0.2:7090"
	c.Listen = func(string) (net.Listener, error) {
		lis, err := net.Listen("tcp", "127.0.0.1:0")
		return wildcardListener{lis}, err
	}
	n := startNode(t, c)
	if m := n.meta(); m.Peer != "127.0.0.1:7071" || m.GRPC != "127.0.0.1:7070" || m.Admin != "127.0.0.2:7090" {
		t.Errorf("it announces peer %s, gRPC %s and admin %s", m.Peer, m.GRPC, m.Admin)
	}
}
