package securerpc

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/overten/sluice/internal/secure"
)

// A clientConn is a client's end of a connection that the client can replace: grpc reads a GOAWAY frame as if the server had sent
// it, finishes the calls under way, and opens another connection for further ones. Without it a change of certificates would fail
// those calls.
type clientConn struct {
	net.Conn
	follower secure.Follower

	frames frameReader // the reading goroutine's, as is
	rest   []byte      // of the GOAWAY frame, what was not read yet

	mu       sync.Mutex // guards what follows
	wanted   bool       // a GOAWAY frame is to be read, and is not yet
	deadline time.Time  // for reading, as grpc has set it
}

// Read reads from the server. After leave it also returns a GOAWAY frame of its own, between two of the server's frames. It is
// for one goroutine at a time, and locks c.mu itself, but not while it waits.
func (c *clientConn) Read(p []byte) (int, error) {
	for {
		wanted := c.takeWanted()
		if len(c.rest) > 0 {
			n := copy(p, c.rest)
			c.rest = c.rest[n:]
			return n, nil
		}
		if wanted && len(p) > 0 {
			p = p[:min(len(p), c.frames.wanted())]
		}
		n, err := c.Conn.Read(p)
		c.frames.pass(p[:n])
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || !c.wakened() {
			return n, err
		}
	}
}

// takeWanted puts the GOAWAY frame into c.rest, if one is wanted and the reader is between two frames. It returns true if the
// frame must still wait for such a gap. Only Read may call it; it takes c.mu.
func (c *clientConn) takeWanted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wanted && c.frames.gap() {
		c.wanted, c.rest = false, goAway(reason)
	}
	return c.wanted
}

// leave has grpc connect anew.
func (c *clientConn) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wanted = true
	_ = c.Conn.SetReadDeadline(time.Unix(1, 0)) // wakes a Read that waits
}

// wakened reports whether a read ended because of leave, and not because grpc's deadline has passed. It
// restores that.
func (c *clientConn) wakened() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.Conn.SetReadDeadline(c.deadline)
	return c.deadline.IsZero() || time.Now().Before(c.deadline)
}

// SetReadDeadline bounds reading.
func (c *clientConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return c.Conn.SetReadDeadline(t)
}

// SetDeadline bounds reading and writing.
func (c *clientConn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// Close closes the connection.
func (c *clientConn) Close() error {
	c.follower.Stop()
	return c.Conn.Close()
}
