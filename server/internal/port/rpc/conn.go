package rpc

import (
	"context"
	"io"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/admission/turns"
)

// A fairListener accepts connections as fairConn. The server must read from them without a buffer of its own.
type fairListener struct {
	net.Listener
	all       *connections
	turns     *turns.Scheduler
	admission *admission.Controller
}

// Accept waits for the next connection, adds it to l.all, and returns it as a *fairConn. Closing that removes it again.
func (l fairListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &fairConn{Conn: conn, all: l.all}
	c.admission, c.remote = l.admission.NewConn(conn, l.turns, c.awaitWrite), &clientAddr{conn.RemoteAddr(), c}
	l.all.add(c)
	return c, nil
}

// A fairConn is a buffered connection that takes turns with other busy ones, and knows what its
// client has not read.
//
// One goroutine at a time may read, and one may write, as grpc does.
type fairConn struct {
	net.Conn
	all       *connections // has this one until it is closed
	admission *admission.Conn
	remote    *clientAddr

	writes       atomic.Uint64 // starts and ends of writes: odd during one
	seenWrites   uint64        // writes at the last read
	readsInWrite int           // reads in a row that fell into the same write

	closed  atomic.Bool
	written atomic.Int64 // bytes
	unread  unread

	sharedCalls atomic.Int32 // unfinished, in all its streams
}

// Read reads through a buffer. It may wait for the connection's turn, for a later round, for room in
// the queue, and for up to maxReadPause while a write is blocked.
func (c *fairConn) Read(p []byte) (int, error) { return c.admission.Read(p) }

// WrapTLS returns the connection that grpc must use in place of plain, a TLS connection on top of
// c. Package securerpc calls it after the handshake.
func (c *fairConn) WrapTLS(plain net.Conn) net.Conn {
	return &decryptedConn{plain, c.admission.Decrypted(plain)}
}

type decryptedConn struct {
	net.Conn
	reader io.Reader
}

func (c *decryptedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }

func (c *fairConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	n, err := c.Conn.Write(p)
	c.writes.Add(1)
	c.written.Add(int64(n))
	return n, err
}

// Close closes the connection, and counts its unread answers no longer.
func (c *fairConn) Close() error {
	c.closed.Store(true)
	c.forgetUnread()
	c.all.remove(c)
	return c.Conn.Close()
}

// RemoteAddr returns the client's address.
func (c *fairConn) RemoteAddr() net.Addr { return c.remote }

// clientAddr is the address of a client. Calls find their connection by it.
type clientAddr struct {
	net.Addr
	conn *fairConn
}

// IsClosed tells a handler whether its call was canceled because the connection broke. gRPC closes
// a connection before it cancels the calls.
func (a *clientAddr) IsClosed() bool { return a.conn.closed.Load() }

// connOf returns the connection of a call, given its context; nil if it did not come by gRPC through a fairListener.
func connOf(ctx context.Context) *fairConn {
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(*clientAddr); ok {
			return a.conn
		}
	}
	return nil
}
