// Package deadline makes it cheap to move a connection's deadlines.
//
// net/http sets nine deadlines for each request, and each changes a timer in the runtime. Few of them
// are ever waited for. A connection from this package passes a deadline on only when a read or a write
// could otherwise outlast it. Callers see the same timeouts as without it.
package deadline

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/overten/sluice/internal/secure"
)

// Listen returns a listener whose connections set their deadlines lazily. Use it below TLS, which
// can't resume a write after a timeout.
func Listen(lis net.Listener) net.Listener { return listener{lis} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return wrap(inner), nil
}

type conn struct {
	net.Conn
	read, write lazy
}

func wrap(inner net.Conn) *conn {
	return &conn{Conn: inner, read: lazy{apply: inner.SetReadDeadline}, write: lazy{apply: inner.SetWriteDeadline}}
}

func (c *conn) Read(p []byte) (int, error) {
	if !c.read.begin() {
		return 0, os.ErrDeadlineExceeded
	}
	for {
		if n, err := c.Conn.Read(p); c.read.end(n == 0 && isTimeout(err)) {
			return n, err
		}
	}
}

func (c *conn) Write(p []byte) (written int, err error) {
	if !c.write.begin() {
		return 0, os.ErrDeadlineExceeded
	}
	for {
		n, err := c.Conn.Write(p[written:])
		if written += n; c.write.end(isTimeout(err)) {
			return written, err
		}
	}
}

func isTimeout(err error) bool { return err != nil && errors.Is(err, os.ErrDeadlineExceeded) }

func (c *conn) SetReadDeadline(t time.Time) error  { return c.read.set(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.write.set(t) }
func (c *conn) SetDeadline(t time.Time) error      { return errors.Join(c.read.set(t), c.write.set(t)) }

func (c *conn) CloseWrite() error { return secure.CloseWrite(c.Conn) }

func (c *conn) SyscallConn() (syscall.RawConn, error) {
	if socket, ok := c.Conn.(syscall.Conn); ok {
		return socket.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// lazy is the deadline of one direction. While an operation is active, applied is never later than
// wanted. If it is earlier and expires, the operation is repeated.
type lazy struct {
	apply func(time.Time) error

	mu              sync.Mutex
	wanted, applied time.Time // zero: never
	active          int       // operations
}

func (l *lazy) set(t time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wanted = t; l.active > 0 && isEarlier(t, l.applied) {
		return l.applyLocked()
	}
	return nil
}

// longAgo is later than the deadlines with which callers cancel an operation.
var longAgo = time.Unix(1000, 0)

// begin starts an operation. It returns false if the operation was canceled in advance.
func (l *lazy) begin() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isEarlier(l.wanted, longAgo) {
		return false
	}
	if l.active++; isEarlier(l.wanted, l.applied) {
		_ = l.applyLocked() // fails only if the connection is closed, which the operation reports
	}
	return true
}

// end ends an operation. It returns false if the operation has timed out too early, and must be repeated.
func (l *lazy) end(timedOut bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if timedOut && isEarlier(l.applied, l.wanted) && l.applyLocked() == nil {
		return false
	}
	l.active--
	return true
}

func (l *lazy) applyLocked() error {
	l.applied = l.wanted
	return l.apply(l.wanted)
}

func isEarlier(a, b time.Time) bool { return !a.IsZero() && (b.IsZero() || a.Before(b)) }
