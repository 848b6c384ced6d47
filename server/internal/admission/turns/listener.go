package turns

import (
	"fmt"
	"net"
	"syscall"

	"github.com/overten/sluice/internal/secure"
)

// Listen returns a listener for a server that buffers its connections itself, as net/http does.
// Each read that fills the server's buffer is one turn. Without turns, a client that pipelines
// requests keeps the processor until the runtime preempts it, which takes 10 ms.
func (s *Scheduler) Listen(lis net.Listener) net.Listener { return listener{lis, s} }

type listener struct {
	net.Listener
	scheduler *Scheduler
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, account: account{scheduler: l.scheduler}}, nil
}

type conn struct {
	net.Conn
	account account
	more    bool // the last read was full, so more may be waiting
}

func (c *conn) Read(p []byte) (int, error) {
	if len(p) == 1 { // net/http only checks whether the client has hung up
		return c.Conn.Read(p)
	}
	if c.more {
		c.account.awaitTurn()
	}
	n, err := c.Conn.Read(p)
	if c.more = n == len(p); c.more {
		c.account.spend(earnedCredit) // a full buffer has about as many requests
	} else {
		c.account.earn()
	}
	return n, err
}

// CloseWrite closes the sending side: see [secure.CloseWrite].
func (c *conn) CloseWrite() error { return secure.CloseWrite(c.Conn) }

// SyscallConn returns the socket, so that a server can ask the system whether the client has hung up.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	socket, ok := c.Conn.(syscall.Conn)
	if !ok {
		return nil, fmt.Errorf("a %T has no socket", c.Conn)
	}
	return socket.SyscallConn()
}
