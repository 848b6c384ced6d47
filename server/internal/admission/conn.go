package admission

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/overten/sluice/server/internal/admission/turns"
)

// A Conn reads a gRPC connection, and submits its calls as one flow. Only one goroutine at a time may
// call Read and Arrive.
type Conn struct {
	node   *Controller
	socket *socket
	reader *turns.Reader // of socket
	flow   Flow

	rejected int // calls since the connection was last held back
}

// NewConn returns a Conn that takes turns with the other connections of the scheduler. It calls
// beforeRead before each read from conn.
func (c *Controller) NewConn(conn net.Conn, scheduler *turns.Scheduler, beforeRead func()) *Conn {
	s := c.newSocket(conn, beforeRead)
	return &Conn{node: c, socket: s, reader: scheduler.NewReader(s), flow: Flow{opened: time.Now()}}
}

// Read reads through a buffer. It may wait for the connection's turn, for a later round, and for room
// in the queue.
func (c *Conn) Read(p []byte) (int, error) {
	if c.rejected >= rejectionsPerTurn {
		c.node.hold(c.rejected * rejectionCost)
		c.rejected = 0
	}
	c.node.awaitRoom(&c.flow)
	return c.reader.Read(p)
}

// Decrypted returns the reader to use in place of plain, a TLS connection that reads from c.
func (c *Conn) Decrypted(plain io.Reader) io.Reader { return c.reader.Decrypted(plain) }

// Arrive completes the request of a unary call whose headers were just read. If the request has its
// number of checks, Arrive also submits it. It never blocks.
//
// It returns false if the port should reject the call without running its handler. Any other rejection
// is left to the handler, because the call may be one that is decided anyway.
func (c *Conn) Arrive(r *Request) (handle bool) {
	now := c.node.lag.now()
	r.Flow, r.Arrived = &c.flow, c.socket.arrival(c.reader.Buffered())
	r.besideFloods, r.socketRead = c.reader.BesideFloods(), c.socket.expectCancellation(r.Timeout, now)
	if r.Checks == 0 {
		return true
	}
	if c.node.submit(r, now); r.outcome == Admitted {
		return true
	}
	c.rejected++
	return r.outcome == Paused || c.flow.needsParsing(now) && !r.isStale(now)
}

// NewRequest returns the request of a batch that has just been received whole, and that Arrive hasn't
// seen. c is nil if the batch didn't come over a Conn.
func (c *Conn) NewRequest(ctx context.Context, timeout time.Duration) *Request {
	r := &Request{Context: ctx, Arrived: time.Now(), Timeout: timeout}
	if c == nil {
		r.Flow = new(Flow)
		return r
	}
	r.Flow, r.besideFloods = &c.flow, c.reader.BesideFloods()
	r.Arrived = r.Arrived.Add(-time.Duration(c.socket.delay.Load()))
	return r
}

// NoteLease says that the connection may renew a lease with this TTL.
func (c *Conn) NoteLease(ttl time.Duration) { c.flow.leases.note(ttl, c.node.lag.now()) }
