package peer

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	grpcpeer "google.golang.org/grpc/peer"
)

// What one end of a connection speaks; 0 while it has sent nothing.
const (
	plainText = 1 + iota
	inTLS
)

// A dialedConn is a connection to another node that notes what each end speaks. Without it a node with the wrong --peer-tls-mode would
// only log that the other one has closed the connection.
type dialedConn struct {
	net.Conn
	ours, theirs atomic.Int32
}

// noteLanguage stores inTLS or plainText in end, by the first byte of b, which one end of a connection has sent. It does nothing
// if b is empty or end is set already. TLS records begin with their type, 20 to 23. HTTP/2 begins with a P or with the length of
// a short frame.
func noteLanguage(end *atomic.Int32, b []byte) {
	switch {
	case len(b) == 0 || end.Load() != 0:
	case b[0] >= 20 && b[0] <= 23:
		end.Store(inTLS)
	default:
		end.Store(plainText)
	}
}

func (c *dialedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	noteLanguage(&c.theirs, b[:n])
	return n, err
}

func (c *dialedConn) Write(b []byte) (int, error) {
	noteLanguage(&c.ours, b)
	return c.Conn.Write(b)
}

// Errors of connections whose ends speak different languages.
var (
	errOnlyTLS = errors.New("the other node accepts only TLS, but this node connects in plain text. " + steps)
	errNoTLS   = errors.New("the other node accepts only plain text, but this node connects with TLS. " + steps)
)

// steps is the remedy for both.
const steps = "Move all nodes through these stages, one stage at a time: no certificate, then --peer-tls-mode accept, dial and require"

// mismatch returns an error if one end of the connection speaks TLS and the other plain text. It returns nil if both
// speak the same, or if one of them has sent nothing yet.
func (c *dialedConn) mismatch() error {
	ours, theirs := c.ours.Load(), c.theirs.Load()
	switch {
	case ours == plainText && theirs == inTLS:
		return errOnlyTLS
	case ours == inTLS && theirs == plainText:
		return errNoTLS
	}
	return nil
}

// insecureHere reports whether the connection of a call with that context is in plain text although this node's port takes
// TLS too. On a port that takes only plain text, connections have no AuthInfo.
func insecureHere(ctx context.Context) bool {
	p, ok := grpcpeer.FromContext(ctx)
	if !ok {
		return false
	}
	auth, ok := p.AuthInfo.(interface {
		GetCommonAuthInfo() credentials.CommonAuthInfo
	})
	return ok && auth.GetCommonAuthInfo().SecurityLevel == credentials.NoSecurity
}

// PlainPeers returns the names, sorted, of the nodes that dial this one in plain text although its port takes TLS too. Only
// streams that are open now count, and not those that this node has dialled. If the port takes only plain text, the result is
// nil. It locks t.mu and each node's mu.
func (t *Transport) PlainPeers() (names []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) {
		if t.nodes[name].dialsPlainText() {
			names = append(names, name)
		}
	}
	return names
}

// dialsPlainText reports whether n has a stream to this node in plain text although this node's port takes TLS too. n.mu
// must not be held.
func (n *node) dialsPlainText() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.acceptedStreams[:], func(s *acceptedStream) bool { return s != nil && s.insecure })
}
