package httpbody

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// A client that is still sending when its connection is closed may lose the answer: its system reports the broken
// connection first. So the server ends only its own side, and discards what comes until the client closes the connection,
// within these bounds.
const (
	lingerTime  = 10 * time.Second
	lingerBytes = 64 << 20
)

// Listen returns a listener for the connections of a server with Handler.
func Listen(lis net.Listener) net.Listener { return listener{lis} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c}, nil
}

// conn is a connection that may linger when it is closed. Without it a client that sends its whole upload before it reads gets a
// broken connection in place of the refusal: in 20 of 20 uploads of 20 MiB.
type conn struct {
	net.Conn
	lingers atomic.Bool
	discard sync.Once
}

// localAddr is the address by which the requests of a connection find it, also through TLS.
type localAddr struct {
	net.Addr
	conn *conn
}

// LocalAddr returns the server's address.
func (c *conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// Below returns what a connection from Listen was made of, and any other connection as it is.
func Below(c net.Conn) net.Conn {
	if c, ok := c.(*conn); ok {
		return c.Conn
	}
	return c
}

// HasHungUp reports whether the client of a request has closed its connection. ctx is the request's. That ends only once net/http has read
// the end of the connection, which is later than a node decides: so HasHungUp also asks the system, for a connection from Listen.
// It does not block.
func HasHungUp(ctx context.Context) bool {
	return ctx.Err() != nil || IsClosedByClient(ConnOf(ctx))
}

// ConnOf returns what the connection of a request was made of, given the request's context. It
// returns nil if the connection is not from Listen.
func ConnOf(ctx context.Context) net.Conn {
	local, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	return ConnAt(local)
}

// ConnAt is ConnOf for a connection's local address.
func ConnAt(local net.Addr) net.Conn {
	if addr, ok := local.(localAddr); ok {
		return addr.conn.Conn
	}
	return nil
}

// lingerAfter has the connection of a request linger when it is closed.
func lingerAfter(ctx context.Context) {
	if addr, ok := ctx.Value(http.LocalAddrContextKey).(net.Addr); ok {
		Linger(addr)
	}
}

// Linger has a connection linger when it is closed, given its local address. A connection that is not from Listen does not.
func Linger(local net.Addr) {
	if a, ok := local.(localAddr); ok {
		a.conn.lingers.Store(true)
	}
}

// CloseWrite ends the server's side of the connection, if that has two. A connection that lingers is then also drained and closed
// in the background.
func (c *conn) CloseWrite() error {
	half, ok := c.Conn.(halfCloser)
	switch {
	case !ok:
		return nil
	case c.lingers.Load():
		return c.linger() // net/http waits for a while before it closes the connection, and the client must not
	}
	return half.CloseWrite()
}

// halfCloser is a connection whose two directions end apart from each other.
type halfCloser interface{ CloseWrite() error }

// Close closes the connection, at once or, if it lingers, in the background.
func (c *conn) Close() error {
	if !c.lingers.Load() {
		return c.Conn.Close()
	}
	return c.linger()
}

// linger closes the sending side and returns at once. In the background it discards what the client sends, up to lingerTime and
// lingerBytes, and then closes the connection. One that cannot close a side alone is closed at once. Further calls do nothing.
func (c *conn) linger() (err error) {
	c.discard.Do(func() {
		half, ok := c.Conn.(halfCloser)
		if !ok {
			err = c.Conn.Close() // else the client would wait for the end
			return
		}
		go func() {
			defer c.Conn.Close()
			_ = c.SetReadDeadline(time.Now().Add(lingerTime))
			_ = half.CloseWrite()
			_, _ = io.CopyN(io.Discard, c.Conn, lingerBytes)
		}()
	})
	return err
}
