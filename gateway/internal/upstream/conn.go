package upstream

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/secure"
)

// answerWait is how long a failed Write waits until the upstream's response was read.
const answerWait = 5 * time.Second

// An upstreamConn is a connection to the upstream or its proxy, below any TLS. It knows whether it may be reused (see
// mayBeClosing). Over HTTP/1 it also does not lose a response or a TLS alert when a write fails.
//
// Many servers refuse an upload without reading it: they respond and close the connection. The gateway's next write
// then fails, and http.Transport would return that error and drop the response, although it has arrived: the client
// got a 502 for 19 of 300 such uploads of 2 MiB. So a Write that fails does not return until a Read has failed too,
// when everything was read, or the connection is closed.
type upstreamConn struct {
	net.Conn
	once  sync.Once
	ended chan struct{} // closed when a Read has failed, or the connection is closed

	http1       atomic.Bool  // the handshakes are over, so the transport reads while it writes
	retired     atomic.Bool  // it must carry no further request
	idleTimeout atomic.Int64 // the time.Duration that the upstream has announced; 0: none
}

// withUpstreamConn wraps each connection that dial opens in an *upstreamConn.
func withUpstreamConn(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &upstreamConn{Conn: conn, ended: make(chan struct{})}, nil
	}
}

func (c *upstreamConn) end() { c.once.Do(func() { close(c.ended) }) }

// Read returns what the upstream has sent. After an error it lets a failed Write return.
func (c *upstreamConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		c.end()
	}
	return n, err
}

// Write sends b. If that fails over HTTP/1, it blocks until a Read has failed or the connection is closed, but at most for answerWait, and
// then returns the error. So the transport can first read a response that has already arrived.
func (c *upstreamConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil && c.http1.Load() {
		timeout := time.NewTimer(answerWait)
		defer timeout.Stop()
		select {
		case <-c.ended:
		case <-timeout.C:
		}
	}
	return n, err
}

// SetWriteDeadline is what crypto/tls calls before its last write, when it closes the connection. Nobody
// reads by then, so that write must not wait.
func (c *upstreamConn) SetWriteDeadline(t time.Time) error {
	c.http1.Store(false)
	return c.Conn.SetWriteDeadline(t)
}

func (c *upstreamConn) Close() error {
	c.end()
	return c.Conn.Close()
}

// CloseWrite closes the sending side of an upgraded connection. The other side stays open.
func (c *upstreamConn) CloseWrite() error { return secure.CloseWrite(c.Conn) }
