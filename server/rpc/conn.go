package rpc

import (
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"time"
)

// A fairListener accepts connections as fairConn. The server must read from them without a buffer of its own.
type fairListener struct {
	net.Listener
	untaken *atomic.Int64 // bytes, of all connections: see untaken
	open    *connections
}

func (l fairListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &fairConn{Conn: conn, buf: make([]byte, firstBuffer), chunk: minChunk, unsent: unsentOf(conn), untaken: untaken{all: l.untaken}}
	c.remote = &clientAddr{conn.RemoteAddr(), c}
	c.open = l.open
	l.open.add(c)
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

// Answers stay in memory until the client receives them. So nothing is read from a client that receives none: when stuckReads
// reads in a row fall into the same write. Its connection fails if it receives nothing for stuckTimeout. From a client that is
// only slow there is one read each trickle, as grpc must see its answers to pings.
const (
	stuckReads   = 8
	stuckTimeout = 20 * time.Second
	trickle      = 10 * time.Second
)

// fairConn is a buffered connection that no client gains from abusing: busy ones take turns, and answers that a client does not
// receive are bounded. One goroutine at a time may read, and one may write, as grpc does.
type fairConn struct {
	net.Conn
	buf  []byte
	r, w int // buf[r:w] is not read yet

	chunk int  // bytes to read at once
	more  bool // the last read was full: there may be more

	writes       atomic.Uint64 // starts and ends of writes: odd during one
	seenWrites   uint64        // writes at the last read
	readsInWrite int           // reads in a row that fell into the same write

	open    *connections                   // has this one until it is closed
	unsent  func() (bytes int, known bool) // how much of what was written the client has not received
	written atomic.Int64                   // bytes
	untaken untaken
	remote  *clientAddr
	flow    flow // of its batches
}

// RemoteAddr returns the client's address.
func (c *fairConn) RemoteAddr() net.Addr { return c.remote }

// unknown is fairConn.unsent where the system does not say.
func unknown() (bytes int, known bool) { return 0, false }

func (c *fairConn) Read(p []byte) (int, error) {
	if c.r == c.w {
		if c.w == len(c.buf) && len(c.buf) < readBuffer {
			c.buf = make([]byte, 2*len(c.buf))
			c.r, c.w = 0, 0
		}
		if err := c.awaitClient(); err != nil {
			return 0, err
		}
		c.letOthersRun(len(p))
		if len(p) >= min(len(c.buf), c.chunk) {
			n, err := c.Conn.Read(p)
			c.more = n == len(p)
			return n, err
		}
		room := min(len(c.buf), max(c.chunk, len(p)))
		n, err := c.Conn.Read(c.buf[:room])
		c.r, c.w, c.more = 0, n, n == room
		if n == 0 {
			return 0, err
		}
		// An error comes again at the next read.
	}
	n := copy(p, c.buf[c.r:c.w])
	c.r += n
	return n, nil
}

// letOthersRun lets other goroutines run if there may be more to read, unless the rest of a long message is wanted: that
// starts no further call. wanted is in bytes.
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

// awaitClient waits while the client receives no answers. It returns an error when that has lasted for stuckTimeout.
func (c *fairConn) awaitClient() error {
	writes := c.writes.Load()
	if writes%2 == 0 || writes != c.seenWrites {
		c.seenWrites, c.readsInWrite = writes, 0
		return nil
	}
	if c.readsInWrite++; c.readsInWrite < stuckReads {
		return nil
	}
	began := time.Now()
	progressed := began
	last, _ := c.unsent()
	for pause := time.Millisecond; c.writes.Load() == writes; pause = min(2*pause, 50*time.Millisecond) {
		time.Sleep(pause)
		if left, known := c.unsent(); !known || left != last {
			progressed, last = time.Now(), left
		}
		if time.Since(progressed) > stuckTimeout {
			return os.ErrDeadlineExceeded
		}
		if progressed.Sub(began) > trickle {
			return nil
		}
	}
	return nil
}

func (c *fairConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	n, err := c.Conn.Write(p)
	c.writes.Add(1)
	c.written.Add(int64(n))
	return n, err
}
