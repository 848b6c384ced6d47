package gossiptest

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/internal/testkit/memnet"
)

// A Network is a gossip.Network in memory. The zero value is ready to use.
type Network struct{ memnet.Network }

// ListenGossip implements gossip.Network.
func (n *Network) ListenGossip(bind netip.AddrPort) (memberlist.NodeAwareTransport, int, error) {
	tcp, err := n.Listen(bind.String())
	if err != nil {
		return nil, 0, err
	}
	udp, err := n.ListenPacket(tcp.Addr().String())
	if err != nil {
		_ = tcp.Close()
		return nil, 0, err
	}
	s := &sockets{network: n, tcp: tcp, udp: udp, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
	s.readers.Go(s.readPackets)
	s.readers.Go(s.acceptStreams)
	return s, tcp.Addr().(*net.TCPAddr).Port, nil
}

// sockets behave like memberlist.NetTransport: Shutdown waits until what has arrived is taken.
type sockets struct {
	network *Network
	tcp     net.Listener
	udp     *memnet.PacketConn
	packets chan *memberlist.Packet
	streams chan net.Conn
	readers sync.WaitGroup
}

func (s *sockets) readPackets() {
	for p := range s.udp.Packets() {
		s.packets <- &memberlist.Packet{Buf: p.Data, From: net.UDPAddrFromAddrPort(p.From), Timestamp: time.Now()}
	}
}

func (s *sockets) acceptStreams() {
	for conn, err := s.tcp.Accept(); err == nil; conn, err = s.tcp.Accept() {
		s.streams <- conn
	}
}

func (s *sockets) PacketCh() <-chan *memberlist.Packet { return s.packets }
func (s *sockets) StreamCh() <-chan net.Conn           { return s.streams }

func (s *sockets) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	return net.ParseIP(ip), port, nil
}

func (s *sockets) WriteTo(b []byte, addr string) (time.Time, error) {
	return time.Now(), s.udp.Send(b, addr)
}

func (s *sockets) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return s.WriteTo(b, a.Addr)
}

func (s *sockets) DialTimeout(addr string, _ time.Duration) (net.Conn, error) {
	return s.network.Dial(context.Background(), addr)
}

func (s *sockets) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return s.DialTimeout(a.Addr, timeout)
}

func (s *sockets) Shutdown() error {
	_ = s.tcp.Close()
	s.udp.Close()
	s.readers.Wait()
	return nil
}
