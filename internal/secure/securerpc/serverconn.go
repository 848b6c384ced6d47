package securerpc

import (
	"net"
	"sync"

	"github.com/overten/sluice/internal/secure"
)

// reason is what a GOAWAY frame says, for the logs of clients.
const reason = "the certificates of this connection are outdated: please reconnect"

// A serverConn is a server's end of a connection whose client can be asked to connect anew. grpc can do that
// to all connections of a server at once only, so the frame is put between those that grpc writes. Without it a withdrawn
// certificate would stay good while its connection is open, or closing that would fail the calls under way.
//
// It is in one of three states: GOAWAY is not wanted; wanted, while a frame was written in part; sent. Only
// Write and leave, one at a time, lead from one to the next.
type serverConn struct {
	net.Conn
	follower secure.Follower

	mu     sync.Mutex // held during a write; guards what follows
	frames frameReader
	wanted bool
	sent   bool
}

// Write writes p, and a GOAWAY frame between two frames of it if one is wanted. n counts only bytes of p. It locks c.mu for the
// whole write.
func (c *serverConn) Write(p []byte) (n int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wanted && !c.sent {
		n = c.frames.toGap(p)
		if n, err = c.Conn.Write(p[:n]); err != nil {
			return n, err
		}
		if err = c.sendLocked(); err != nil || n == len(p) {
			return n, err
		}
	}
	c.frames.pass(p[n:])
	more, err := c.Conn.Write(p[n:])
	return n + more, err
}

// sendLocked writes the GOAWAY frame and sets c.sent, if the output is between two frames; otherwise it does nothing. The caller
// holds c.mu, and has checked that the frame is wanted and not sent.
func (c *serverConn) sendLocked() error {
	if !c.frames.gap() {
		return nil
	}
	c.sent = true
	_, err := c.Conn.Write(goAway(reason))
	return err
}

// leave asks the client to connect anew, by a GOAWAY frame: at once if the output is between two frames, else in a later Write.
// It does not close the connection, and further calls do nothing. It locks c.mu, and blocks while the client does not read.
func (c *serverConn) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.wanted {
		c.wanted = true
		_ = c.sendLocked() // what is wrong with the connection shows at the next write
	}
}

// Close closes the connection.
func (c *serverConn) Close() error {
	c.follower.Stop()
	return c.Conn.Close()
}
