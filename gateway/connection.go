package gateway

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/gateway/internal/budget"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/web/httpbody"
)

// Estimates of the memory that net/http and the gateway hold, in bytes.
const (
	plainConnMemory = 32 << 10 // buffers, goroutines and one ordinary request
	tlsConnMemory   = 64 << 10
	http2ConnMemory = 64 << 10 // without TLS
	streamMemory    = 32 << 10 // of a request over HTTP/2, without its headers
	fieldMemory     = 256      // for each header name, in the maps of a request and its copies

	// Headers beyond ordinaryHeader bytes count headerExpansion times, as short fields take that
	// much once they are parsed.
	ordinaryHeader  = 4 << 10
	headerExpansion = 16
)

// longAgo is a deadline that interrupts a read or write at once.
var longAgo = time.Unix(1, 0)

// A budgetedConn is a client's connection, below TLS. Anybody can open one, so it claims memory
// from the budget for connections while none of its requests is being forwarded: when it is new or
// idle, sends headers or a body for an inspector, or is being rejected. If the claim is evicted, it is closed.
type budgetedConn struct {
	net.Conn
	claim    *budget.Claim
	requests atomic.Int32 // in their handlers
	received atomic.Int64 // bytes read outside of handlers since the last request ended

	mu        sync.Mutex // guards what follows, and orders the changes of the claim
	base      int64      // what it claims with ordinary headers
	forwarded int        // requests that are being forwarded
}

// A budgetedListener returns each connection as a *budgetedConn that claims base bytes.
type budgetedListener struct {
	net.Listener
	budget *budget.Budget
	base   int64
}

func (l budgetedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	peer := route.PeerKey(conn.RemoteAddr().String())
	c := &budgetedConn{Conn: conn, base: l.base, claim: l.budget.NewClaim(peer, func() { _ = conn.Close() })}
	c.update(0)
	return c, nil
}

// update adds change to the number of forwarded requests, and adjusts the claim.
func (c *budgetedConn) update(change int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forwarded += change
	if c.forwarded > 0 {
		c.claim.Resize(0)
		return
	}
	extra := max(min(c.received.Load(), maxHeaderBytes)-ordinaryHeader, 0)
	c.claim.Resize(c.base + extra*headerExpansion)
}

func (c *budgetedConn) setBase(bytes int64) {
	c.mu.Lock()
	c.base = bytes
	c.mu.Unlock()
	c.update(0)
}

func (c *budgetedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 && c.requests.Load() == 0 && c.received.Add(int64(n)) > ordinaryHeader {
		c.update(0)
	}
	return n, err
}

func (c *budgetedConn) Close() error {
	c.claim.Close()
	return c.Conn.Close()
}

// CloseWrite closes the sending side of the connection, if it can be closed alone.
func (c *budgetedConn) CloseWrite() error { return secure.CloseWrite(c.Conn) }

// budgetedConnOf returns the connection of r, or nil if r didn't come through Serve.
func budgetedConnOf(r *http.Request) *budgetedConn {
	conn, _ := r.Context().Value(clientConnKey{}).(net.Conn)
	if c, ok := conn.(*clientConn); ok {
		conn = c.Conn
	}
	if c, ok := conn.(*tls.Conn); ok {
		conn = c.NetConn()
	}
	c, _ := httpbody.Below(conn).(*budgetedConn)
	return c
}

// A requestClaim is the part of one request in the budget for connections. Over HTTP/1 the claim
// of the connection covers the request. Over HTTP/2 each stream has its own, so that evicting it
// doesn't end the other requests on its connection.
type requestClaim struct {
	conn      *budgetedConn // nil: nothing is claimed
	stream    *budget.Claim // nil over HTTP/1, and once the request is forwarded
	client    *http.ResponseController
	forwarded bool
}

// claimRequest must be called when the handler of r begins. The handler must defer end.
func claimRequest(w http.ResponseWriter, r *http.Request) requestClaim {
	c := requestClaim{conn: budgetedConnOf(r)}
	if c.conn == nil {
		return c
	}
	c.conn.requests.Add(1)
	if r.ProtoMajor == 2 {
		client := http.NewResponseController(w)
		c.client = client
		c.stream = c.conn.claim.NewSibling(func() { _ = client.SetWriteDeadline(longAgo) })
		c.stream.Resize(int64(streamMemory + 2*headerBytes(r) + fieldMemory*len(r.Header)))
	}
	return c
}

// forward protects the request and its connection from eviction until end.
func (c *requestClaim) forward() {
	if c.conn == nil {
		return
	}
	c.forwarded = true
	c.conn.update(1)
	if c.stream != nil {
		c.stream.Close()
		c.stream = nil
	}
}

// flush sends a rejection over HTTP/2 while its stream still has a claim. net/http would do it
// after the handler has returned, and a client can make that block by granting no window.
func (c *requestClaim) flush() {
	if c.stream != nil {
		_ = c.client.Flush()
	}
}

func (c *requestClaim) end() {
	if c.conn == nil {
		return
	}
	if c.stream != nil {
		c.stream.Close()
	}
	c.conn.requests.Add(-1)
	switch hadLargeHeader := c.conn.received.Swap(0) > ordinaryHeader; {
	case c.forwarded:
		c.conn.update(-1)
	case hadLargeHeader:
		c.conn.update(0)
	}
}
