package server_test

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/server"
)

// A faultyLink connects some nodes to the network. It can delay or drop their writes, except for gossip.
type faultyLink struct {
	gossip.Network
	slow, down atomic.Bool
}

const linkDelay = 60 * time.Millisecond

func (l *faultyLink) Dial(ctx context.Context, address string) (net.Conn, error) {
	return l.wrap(l.Network.Dial(ctx, address))
}

func (l *faultyLink) Listen(address string) (net.Listener, error) {
	lis, err := l.Network.Listen(address)
	return faultyLinkListener{lis, l}, err
}

func (l *faultyLink) wrap(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return faultyLinkConn{conn, l}, nil
}

type faultyLinkListener struct {
	net.Listener
	link *faultyLink
}

func (l faultyLinkListener) Accept() (net.Conn, error) { return l.link.wrap(l.Listener.Accept()) }

type faultyLinkConn struct {
	net.Conn
	link *faultyLink
}

func (c faultyLinkConn) Write(p []byte) (int, error) {
	if c.link.down.Load() {
		return len(p), nil
	}
	if c.link.slow.Load() {
		time.Sleep(linkDelay)
	}
	return c.Conn.Write(p)
}

// startRack starts nodes in a bubble, and returns a function that ends them all at the same moment.
// It first takes their link down. A failover needs no virtual time, so the node that is killed last
// could otherwise still pass its counts on.
func (c *nodes) startRack(change func(*server.Config), names ...string) (powerOff func()) {
	c.t.Helper()
	link := &faultyLink{Network: memoryNetwork(c.t)}
	for _, name := range names {
		c.start(name, change, func(config *server.Config) { config.Cluster.Network = link })
	}
	return func() {
		link.down.Store(true)
		for _, name := range names {
			c.kill(name)
		}
	}
}
