package rpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/internal/rpcerror"
)

// A long answer stays in memory until its client receives it, which HTTP/2 lets a client put off for as long as it likes while
// it asks for more. So the memory of long answers is counted.
const (
	longAnswer    = 64 << 10  // bytes of memory. Shorter answers are not counted, as a connection has few calls at a time
	maxUntaken    = 64 << 20  // bytes that one connection may have untaken,
	maxAllUntaken = 256 << 20 // and all together. One answer each is always allowed
	minProgress   = 16 << 10  // bytes that a client must receive in stuckTimeout, or its connection is closed
)

// untaken counts the memory of long answers that the client of a connection has not received.
type untaken struct {
	all *atomic.Int64 // of all connections of the server

	mu       sync.Mutex // guards what follows
	bytes    int64
	closed   bool
	watched  bool     // review is due
	reviewed progress // at the last review
}

// room reports whether the connection may have one more answer.
func (u *untaken) room() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.bytes == 0 || u.bytes < maxUntaken && u.all.Load() < maxAllUntaken
}

// count adds the memory of answers, or subtracts it if bytes is negative.
func (c *fairConn) count(bytes int) {
	u := &c.untaken
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return
	}
	u.addLocked(int64(bytes))
	if bytes > 0 && !u.watched {
		u.watched, u.reviewed = true, c.progressLocked()
		time.AfterFunc(stuckTimeout, c.review)
	}
}

func (u *untaken) addLocked(bytes int64) {
	u.bytes += bytes
	u.all.Add(bytes)
}

// review closes the connection if its client has received next to nothing since the last review.
func (c *fairConn) review() {
	u := &c.untaken
	u.mu.Lock()
	now := c.progressLocked()
	stuck := u.bytes > 0 && u.reviewed.stuckUntil(now)
	u.reviewed, u.watched = now, u.bytes > 0 && !stuck && !u.closed
	if u.watched {
		time.AfterFunc(stuckTimeout, c.review)
	}
	u.mu.Unlock()
	if stuck {
		_ = c.Close()
	}
}

// Close closes the connection, and counts its answers no longer.
func (c *fairConn) Close() error {
	u := &c.untaken
	u.mu.Lock()
	u.closed = true
	u.addLocked(-u.bytes)
	u.mu.Unlock()
	c.open.remove(c)
	return c.Conn.Close()
}

// counted is the pool of buffers for answers that are counted: Put ends that.
type counted struct{ conn *fairConn }

func (counted) Get(length int) *[]byte { return buffers.Get(length) }

func (p counted) Put(b *[]byte) {
	p.conn.count(-cap(*b))
	buffers.Put(b)
}

// clientAddr is the address of a client. Calls find their connection by it.
type clientAddr struct {
	net.Addr
	conn *fairConn
}

// connOf returns the connection of a call, nil if it did not come over gRPC.
func connOf(ctx context.Context) *fairConn {
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(*clientAddr); ok {
			return a.conn
		}
	}
	return nil
}

// room returns the connection that gets the answer to a call, which may be nil, or the error for a client that has too many
// answers untaken.
func room(ctx context.Context) (*fairConn, error) {
	c := connOf(ctx)
	if c != nil && !c.untaken.room() {
		return nil, rpcerror.Unavailable("the client has not taken the answers that it has")
	}
	return c, nil
}
