package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// BufferSize is how many bytes a connection holds in each direction before Write blocks.
const BufferSize = 256 << 10

// A conn is one end of a TCP connection.
type conn struct {
	in, out       *pipe
	local, remote net.Addr
}

func newPair(from, to netip.AddrPort) (client, server *conn) {
	up, down := newPipe(), newPipe()
	a, b := net.TCPAddrFromAddrPort(from), net.TCPAddrFromAddrPort(to)
	return &conn{in: down, out: up, local: a, remote: b}, &conn{in: up, out: down, local: b, remote: a}
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b)
	return n, c.wrap("read", err)
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.out.write(b)
	return n, c.wrap("write", err)
}

func (c *conn) wrap(op string, err error) error {
	if err == nil || err == io.EOF { //nolint:errorlint // io.EOF is never wrapped
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// Close lets the other end read what was written, and makes its writes fail.
func (c *conn) Close() error {
	c.in.update(func() { c.in.reader.close() })
	return c.CloseWrite()
}

// CloseWrite ends only this direction, like that of net.TCPConn.
func (c *conn) CloseWrite() error {
	c.out.update(func() { c.out.writer.close() })
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

// A pipe is one direction of a connection. It waits on a sync.Cond, which a bubble counts as
// blocked, unlike waiting for a mutex.
type pipe struct {
	mu             sync.Mutex // guards all fields
	changed        sync.Cond
	buffer         bytes.Buffer
	reader, writer end
	writing        bool // a write is in progress; others wait, so that their bytes don't mix
}

// An end is the reading or the writing side of a pipe.
type end struct {
	closed   bool
	deadline time.Time
	timer    *time.Timer // wakes the waiters at the deadline
}

func newPipe() *pipe {
	p := new(pipe)
	p.changed.L = &p.mu
	return p
}

func (e *end) close() {
	e.closed = true
	if e.timer != nil {
		e.timer.Stop()
	}
}

// err returns why this side cannot be used now, or nil.
func (e *end) err() error {
	switch {
	case e.closed:
		return net.ErrClosed
	case !e.deadline.IsZero() && !time.Now().Before(e.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// update makes a change and wakes everyone who waits for one.
func (p *pipe) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.changed.Broadcast()
}

func (p *pipe) setDeadline(e *end, t time.Time) {
	p.update(func() {
		e.deadline = t
		if e.timer != nil {
			e.timer.Stop()
		}
		if wait := time.Until(t); wait > 0 && !e.closed {
			e.timer = time.AfterFunc(wait, func() { p.update(func() {}) })
		}
	})
}

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch err := p.reader.err(); {
		case err != nil:
			return 0, err
		case p.buffer.Len() > 0 || len(b) == 0:
			p.changed.Broadcast()
			return p.buffer.Read(b)
		case p.writer.closed:
			return 0, io.EOF
		}
		p.changed.Wait()
	}
}

func (p *pipe) write(b []byte) (written int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.writing {
		p.changed.Wait()
	}
	p.writing = true
	defer func() {
		p.writing = false
		p.changed.Broadcast()
	}()
	for {
		if err := p.writer.err(); err != nil {
			return written, err
		}
		if p.reader.closed {
			return written, os.NewSyscallError("write", syscall.EPIPE) // callers match the text of a real socket
		}
		n := min(len(b)-written, BufferSize-p.buffer.Len())
		p.buffer.Write(b[written : written+n])
		if written += n; written == len(b) {
			return written, nil
		}
		if n > 0 {
			p.changed.Broadcast()
		}
		p.changed.Wait()
	}
}
