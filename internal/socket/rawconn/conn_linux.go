//go:build !race

package rawconn

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Wrap returns a connection that behaves like c, including its deadlines and errors. Anything but a
// *net.TCPConn is returned as it is.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	wrapped := &conn{TCPConn: tcp}
	wrapped.in.wait, wrapped.in.try = raw.Read, wrapped.in.read
	wrapped.out.wait, wrapped.out.try = raw.Write, wrapped.out.write
	return wrapped
}

type conn struct {
	*net.TCPConn
	in, out transfer
}

func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}
	n, err := c.in.run(p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, c.describe("read", err)
}

func (c *conn) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Write(p)
	}
	n, err := c.out.run(p)
	return n, c.describe("write", err)
}

// describe returns the error that package net would have returned. Package net/http looks at its Op.
func (c *conn) describe(op string, err error) error {
	if err == nil {
		return nil
	}
	if waiting, ok := errors.AsType[*net.OpError](err); ok {
		err = waiting.Err
	} else {
		err = os.NewSyscallError(op, err)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// A transfer is one direction of a conn. It holds the arguments and results of try, because a closure
// would be allocated for each call.
type transfer struct {
	wait func(try func(fd uintptr) (done bool)) error // calls try whenever the socket is ready, until it is done
	try  func(fd uintptr) (done bool)

	mu    sync.Mutex // guards what follows
	buf   []byte
	n     int // bytes that were transferred
	errno syscall.Errno
}

func (t *transfer) run(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf, t.n, t.errno = p, 0, 0
	err := t.wait(t.try)
	if t.buf = nil; err == nil && t.errno != 0 {
		err = t.errno
	}
	return t.n, err
}

func (t *transfer) read(fd uintptr) (done bool) {
	t.call(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) write(fd uintptr) (done bool) {
	for t.call(syscall.SYS_WRITE, fd); t.errno == 0 && t.n < len(t.buf); {
		t.call(syscall.SYS_WRITE, fd)
	}
	return t.errno != syscall.EAGAIN
}

// call reads or writes the rest of the buffer, or a part of it.
func (t *transfer) call(trap, fd uintptr) {
	rest := t.buf[t.n:]
	for {
		var n uintptr
		n, _, t.errno = syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)))
		if t.errno == 0 {
			t.n += int(n)
		}
		if t.errno != syscall.EINTR {
			return
		}
	}
}
