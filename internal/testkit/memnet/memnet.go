// Package memnet is a network in memory. Only tests import it.
//
// A synctest bubble cannot advance its clock while a goroutine waits on a real socket. On this
// network it can, so timeouts take no real time and don't depend on how busy the machine is.
//
// The network behaves like the loopback interface of one machine: only the port of an address
// matters, nothing is delayed, and errors wrap the same syscall errors as those of package net.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"syscall"
)

const (
	firstFreePort = 32768
	backlog       = 4096 // connections or packets that wait at a port
)

// A Network has TCP and UDP ports. The zero value is ready to use, and is safe for concurrent use.
// Don't share one between bubbles.
type Network struct {
	mu        sync.Mutex
	listeners map[uint16]*listener
	sockets   map[uint16]*PacketConn
	portsUsed uint16 // ports are handed out in order, so a test never gets one twice
}

// Listen opens a TCP port at host:port. Port 0 picks a free one.
func (n *Network) Listen(address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	at, err := n.bindLocked(address, func(port uint16) bool { return n.listeners[port] != nil })
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	l := &listener{network: n, addr: at, pending: make(chan net.Conn, backlog), closed: make(chan struct{})}
	if n.listeners == nil {
		n.listeners = make(map[uint16]*listener)
	}
	n.listeners[at.Port()] = l
	return l, nil
}

// Dial connects to a TCP port. It fails with syscall.ECONNREFUSED if nothing listens there.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	return n.DialFrom(ctx, loopback(), address)
}

// DialFrom is Dial for a caller on another machine, whose address the server sees as from.
func (n *Network) DialFrom(ctx context.Context, from netip.Addr, address string) (net.Conn, error) {
	to, err := parse(address)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	client, server := newPair(netip.AddrPortFrom(from, n.freePortLocked()), to)
	if l := n.listeners[to.Port()]; l != nil && len(l.pending) < backlog {
		l.pending <- server
		return client, nil
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: client.RemoteAddr(), Err: syscall.ECONNREFUSED}
}

// DialContext is Dial with the signature that http.Transport needs.
func (n *Network) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.Dial(ctx, address)
}

// bindLocked returns the address that a new socket gets.
func (n *Network) bindLocked(address string, inUse func(port uint16) bool) (netip.AddrPort, error) {
	at, err := parse(address)
	switch {
	case err != nil:
		return at, err
	case at.Port() == 0:
		return netip.AddrPortFrom(at.Addr(), n.freePortLocked()), nil
	case inUse(at.Port()):
		return at, syscall.EADDRINUSE
	}
	return at, nil
}

func (n *Network) freePortLocked() uint16 {
	for {
		port := firstFreePort + n.portsUsed%firstFreePort
		n.portsUsed++
		if n.listeners[port] == nil && n.sockets[port] == nil {
			return port
		}
	}
}

func loopback() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

// parse reads host:port. Every host name stands for 127.0.0.1.
func parse(address string) (netip.AddrPort, error) {
	host, digits, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		ip = loopback()
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	return netip.AddrPortFrom(ip, uint16(port)), err
}

type listener struct {
	network *Network
	addr    netip.AddrPort
	pending chan net.Conn // Dial sends to it while it holds network.mu
	closed  chan struct{}
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.pending:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
}

// Close frees the port, and closes the connections that were not accepted.
func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.addr.Port()] != l {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	delete(l.network.listeners, l.addr.Port())
	close(l.closed)
	for {
		select {
		case c := <-l.pending:
			_ = c.Close()
		default:
			return nil
		}
	}
}
