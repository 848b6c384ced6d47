package rpc

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/proto/rpcerror"
)

// A long answer stays in memory until its client reads it, which HTTP/2 lets a client put off for as long as it likes while
// it asks for more. So the server counts the memory of long answers, and refuses batches beyond a bound. Without that one
// connection could hold maxStreams answers of several MiB each.
const (
	longAnswer   = 64 << 10  // bytes of memory. Shorter answers are not counted, as a connection has few calls at a time
	maxUnread    = 64 << 20  // bytes that one connection may have unread,
	maxAllUnread = 256 << 20 // and all together. One answer each is always allowed
)

// unread is the memory of the long answers that the client of a connection has not read.
type unread struct {
	mu     sync.Mutex // is held to change bytes, and guards closed
	bytes  atomic.Int64
	closed bool // nothing is counted any more
}

// connForAnswer returns the connection that gets the answer to a call, nil if the server does not know it. It returns an error if the
// client has too many unread answers.
func connForAnswer(ctx context.Context) (*fairConn, error) {
	c := connOf(ctx)
	if c != nil && c.tooMuchUnread() {
		return nil, rpcerror.Unavailable("the client has not taken the answers that it has")
	}
	return c, nil
}

func (c *fairConn) tooMuchUnread() bool {
	bytes := c.unread.bytes.Load()
	return bytes > 0 && (bytes >= maxUnread || c.all.unread.Load() >= maxAllUnread)
}

// addUnread adds bytes, which may be negative, to the unread answers of c and of the server. It does nothing once c is closed,
// and takes c.unread.mu itself.
func (c *fairConn) addUnread(bytes int) {
	c.unread.mu.Lock()
	defer c.unread.mu.Unlock()
	if !c.unread.closed {
		c.unread.bytes.Add(int64(bytes))
		c.all.unread.Add(int64(bytes))
	}
}

// forgetUnread subtracts all answers of a connection that is closed, as grpc may never free them.
func (c *fairConn) forgetUnread() {
	c.unread.mu.Lock()
	defer c.unread.mu.Unlock()
	c.unread.closed = true
	c.all.unread.Add(-c.unread.bytes.Swap(0))
}

// unreadPool is the pool of the buffers that count as unread for a connection, until Put.
type unreadPool struct{ conn *fairConn }

func (unreadPool) Get(length int) *[]byte { return buffers.Get(length) }

func (p unreadPool) Put(b *[]byte) {
	p.conn.addUnread(-cap(*b))
	buffers.Put(b)
}

// A write is blocked when blockedAfterReads reads in a row fall into it. The connection then reads once in each maxReadPause, as grpc
// must see a slow client's replies to pings.
const (
	blockedAfterReads = 8
	maxReadPause      = 10 * time.Second
)

// awaitWrite blocks, for about maxReadPause at most, until a write of c ends that has lasted for blockedAfterReads reads. Without
// such a write it returns at once. It is called before each read from the socket. grpc itself stops reading only when
// 10,000 frames wait: three clients that sent and cancelled calls, and read nothing, made a node take 150 MiB in place of 58.
func (c *fairConn) awaitWrite() {
	writes := c.writes.Load()
	if writes%2 == 0 || writes != c.seenWrites {
		c.seenWrites, c.readsInWrite = writes, 0
		return
	}
	if c.readsInWrite++; c.readsInWrite < blockedAfterReads {
		return
	}
	began := time.Now()
	for pause := time.Millisecond; c.writes.Load() == writes && time.Since(began) < maxReadPause; pause = min(2*pause, 50*time.Millisecond) {
		time.Sleep(pause)
	}
}
