package rpc

import (
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
)

// A fairListener accepts connections as fairConn. The server must read from them without a buffer of its own.
type fairListener struct {
	net.Listener
	all *connections
}

// Accept waits for the next connection, adds it to l.all, and returns it as a *fairConn. Closing that removes it again.
func (l fairListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &fairConn{Conn: conn, buf: make([]byte, firstBuffer), chunk: minChunk, all: l.all}
	c.remote = &clientAddr{conn.RemoteAddr(), c}
	l.all.add(c)
	return c, nil
}

// The buffer of a connection has firstBuffer bytes, and twice as many each time that a read fills it.
const (
	firstBuffer = 1 << 10
	readBuffer  = 32 << 10
)

// The calls of a connection run as soon as they are read, so one that always has more to read would hold up the calls of
// others. It therefore lets other goroutines run before each further read. If these take longer than longTurn the node is busy,
// and the connection reads half as much at once from then on, else twice as much. minChunk bytes are some four calls.
const (
	longTurn = time.Millisecond
	minChunk = 256
)

// A fairConn is a buffered connection that takes turns with other busy ones, and knows what its client has not read. Without it,
// beside 50 clients that send without a pause, 31 of a gateway's 170 checks had no answer within a second; with it all of 3,261
// had one (the disturbance hostile of bench/cmd/siege).
//
// One goroutine at a time may read, and one may write, as grpc does.
type fairConn struct {
	net.Conn
	all    *connections // has this one until it is closed
	remote *clientAddr

	buf   []byte
	r, w  int  // buf[r:w] is not read yet
	chunk int  // bytes to read at once
	more  bool // the last read was full: there may be more

	writes       atomic.Uint64 // starts and ends of writes: odd during one
	seenWrites   uint64        // writes at the last read
	readsInWrite int           // reads in a row that fell into the same write

	written atomic.Int64 // bytes
	unread  unread
	flow    flow // of its batches
}

// Read reads as net.Conn does, through a buffer. Before it reads from the socket it may let other goroutines run, and may wait up
// to maxReadPause while a write is blocked.
func (c *fairConn) Read(p []byte) (int, error) {
	if c.r == c.w {
		if c.w == len(c.buf) && len(c.buf) < readBuffer {
			c.buf = make([]byte, 2*len(c.buf))
			c.r, c.w = 0, 0
		}
		c.awaitWrite()
		c.letOthersRun(len(p))
		if len(p) >= min(len(c.buf), c.chunk) {
			n, err := c.Conn.Read(p)
			c.more = n == len(p)
			return n, err
		}
		size := min(len(c.buf), c.chunk)
		n, err := c.Conn.Read(c.buf[:size])
		c.r, c.w, c.more = 0, n, n == size
		if n == 0 {
			return 0, err
		}
		// An error comes again at the next read.
	}
	n := copy(p, c.buf[c.r:c.w])
	c.r += n
	return n, nil
}

// letOthersRun yields the processor if the last read was full, and adjusts c.chunk by how long that took. It does nothing if
// wanted, the bytes that the reader asks for, exceeds minChunk: the rest of a long message starts no further call. Under TLS a
// message is a record: see secure.Guard.Server. Only Read may call it.
func (c *fairConn) letOthersRun(wanted int) {
	if !c.more || wanted > minChunk {
		return
	}
	began := time.Now()
	runtime.Gosched()
	c.chunk = nextChunk(c.chunk, time.Since(began))
}

// nextChunk returns how much a connection reads at once after it has let others run for so long.
func nextChunk(chunk int, others time.Duration) int {
	if others > longTurn {
		return max(chunk/2, minChunk)
	}
	return min(chunk*2, readBuffer)
}

func (c *fairConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	n, err := c.Conn.Write(p)
	c.writes.Add(1)
	c.written.Add(int64(n))
	return n, err
}

// Close closes the connection, and counts its unread answers no longer.
func (c *fairConn) Close() error {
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

// connOf returns the connection of a call, given its context; nil if it did not come by gRPC through a fairListener.
func connOf(ctx context.Context) *fairConn {
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(*clientAddr); ok {
			return a.conn
		}
	}
	return nil
}
