package secure

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"
)

// userTimeout is how long a client may accept none of the bytes that wait for it, before Linux closes its connection
// (TCP_USER_TIMEOUT). grpc-go sets that option only on a *net.TCPConn, which conn hides.
const userTimeout = 20 * time.Second

// A conn is a connection of a Limited. It counts until it is closed, and shows its port's guard whether the client speaks TLS.
// Without it nothing would bound the connections of a port, each of which takes a file descriptor and some 28 KiB, and an operator
// would not learn which callers speak the wrong protocol.
type conn struct {
	net.Conn
	port  *Limited
	begun bool // something was read

	mu     sync.Mutex // guards the rest
	closed bool
	leave  func() // see plainCallers.enter; nil: the client is none of the PlainCallers
}

// newConn returns c as a conn. The caller has counted it as open.
func (l *Limited) newConn(c net.Conn) net.Conn {
	if l.guard != nil && !l.guard.Public { // an API's client may pause a download
		setUserTimeout(c, userTimeout)
	}
	return &conn{Conn: c, port: l}
}

// Read reads from the client, and passes the first bytes to noteProtocol. It is for one goroutine at a time.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.begun && n > 0 {
		c.begun = true
		c.noteProtocol(b[:n])
	}
	return n, err
}

// tlsHandshake is how the records of a TLS handshake begin: their type, and the major version.
var tlsHandshake = []byte{handshakeRecord, 3}

// noteProtocol looks at the client's first bytes. It reports TLS on a port in plain text, whose server would say nothing of it.
// On a port for gateways that takes both, it adds a client in plain text to the PlainCallers. first must not be empty. Call it
// once, without c.mu.
func (c *conn) noteProtocol(first []byte) {
	switch g := c.port.guard; {
	case g == nil:
	case !g.Encrypted() && bytes.HasPrefix(first, tlsHandshake):
		g.Refuse(Encrypted, c.RemoteAddr().String(), "rejected a connection: the caller uses TLS, but this port does not",
			slog.String("remedy", "turn off TLS in the caller, or give this port a certificate"))
	case g.Encrypted() && !g.TakesPlainText() && !g.Public && first[0] != handshakeRecord && !callStart.Match(first):
		g.rejected.add(hostOf(c.RemoteAddr().String()), stray, time.Now())
	case g.TakesPlainText() && !g.Nodes && first[0] != handshakeRecord:
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.closed {
			c.leave = g.plain.enter(c.RemoteAddr())
		}
	}
}

// Close closes the connection. The first call frees its place in the port's limit. It locks c.mu.
func (c *conn) Close() error {
	c.mu.Lock()
	if !c.closed {
		c.closed = true
		c.port.open.Add(-1)
		if c.leave != nil {
			c.leave()
		}
	}
	c.mu.Unlock()
	return c.Conn.Close()
}

// CloseWrite closes the sending side: see [CloseWrite].
func (c *conn) CloseWrite() error { return CloseWrite(c.Conn) }

// SyscallConn returns the socket, so that a server can ask the system whether the client has hung up.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	of, ok := c.Conn.(syscall.Conn)
	if !ok {
		return nil, fmt.Errorf("a %T is no connection of the system", c.Conn)
	}
	return of.SyscallConn()
}

// CloseWrite closes the sending side of c, or returns an error if c cannot close one side alone. A wrapper of a connection needs
// this method: net/http calls it after it has refused a request that it has not read to the end. If it closed the connection at
// once, the client might not get the answer.
func CloseWrite(c net.Conn) error {
	half, ok := c.(interface{ CloseWrite() error })
	if !ok {
		return fmt.Errorf("a %T cannot close its sending side alone", c)
	}
	return half.CloseWrite()
}
