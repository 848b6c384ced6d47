package memnet

import (
	"bytes"
	"net"
	"net/netip"
)

// A Packet is a UDP datagram that has arrived.
type Packet struct {
	From netip.AddrPort
	Data []byte
}

// A PacketConn is a UDP port.
type PacketConn struct {
	network *Network
	addr    netip.AddrPort
	packets chan Packet // Send and Close use it while they hold network.mu
}

// ListenPacket opens a UDP port at host:port. Port 0 picks a free one.
func (n *Network) ListenPacket(address string) (*PacketConn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := n.bindLocked(address, func(port uint16) bool { return n.sockets[port] != nil })
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Err: err}
	}
	c := &PacketConn{network: n, addr: at, packets: make(chan Packet, backlog)}
	if n.sockets == nil {
		n.sockets = make(map[uint16]*PacketConn)
	}
	n.sockets[at.Port()] = c
	return c, nil
}

// Packets returns the packets that arrive. Close closes the channel.
func (c *PacketConn) Packets() <-chan Packet { return c.packets }

// Send sends a copy of data to host:port. The packet is lost if that port is closed, or if too
// many are waiting there.
func (c *PacketConn) Send(data []byte, address string) error {
	to, err := parse(address)
	if err != nil {
		return err
	}
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.network.sockets[c.addr.Port()] != c {
		return &net.OpError{Op: "write", Net: "udp", Err: net.ErrClosed}
	}
	if peer := c.network.sockets[to.Port()]; peer != nil && len(peer.packets) < backlog {
		peer.packets <- Packet{From: c.addr, Data: bytes.Clone(data)}
	}
	return nil
}

// Close frees the port. Further calls do nothing.
func (c *PacketConn) Close() {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	if c.network.sockets[c.addr.Port()] == c {
		delete(c.network.sockets, c.addr.Port())
		close(c.packets)
	}
}
