package httpauth

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/admission/triage"
	"github.com/overten/sluice/server/metrics"
)

// Where net/http is in the bytes of a sheddingConn.
const (
	anywhere        = iota
	afterHeader     // the last read looked like one header, but it may have a body or be part of one
	betweenRequests // net/http reads on only when it has sent all responses
)

// maxShedding is how long a connection may keep all requests from net/http, which closes a
// connection that seems silent.
const maxShedding = headerTimeout / 2

// A sheddingConn queues and rejects requests for /v1/auth before net/http sees them. That halves the
// cost of a rejection, which would otherwise be too close to that of a decision to help an overloaded
// node.
//
// It takes only a request that arrives whole and alone, while net/http is between requests. It passes
// on everything else unchanged.
type sheddingConn struct {
	net.Conn
	server    *Server
	position  atomic.Int32                      // net/http also reads while a handler runs
	submitted atomic.Pointer[admission.Request] // for the header of the last read, if any

	// Set when the node is first busy.
	remote   string
	socket   net.Conn // below TLS
	response []byte
}

func (c *sheddingConn) Read(p []byte) (int, error) {
	var since time.Time // of the first rejection
	for {
		n, err := c.Conn.Read(p)
		if n > 0 {
			c.submitted.Store(nil)
		}
		if err != nil || !isOneAuthHeader(p[:n]) {
			if n > 0 {
				c.position.Store(anywhere)
			}
			if triage.NeedsAdmission(p[:n]) {
				c.server.Decider.Admission.HoldIfBehind()
			}
			return n, err
		}
		if !since.IsZero() && time.Since(since) > maxShedding || !c.shed(p[:n]) {
			c.position.Store(afterHeader)
			if c.submitted.Load() == nil { // else it has just waited for its turn
				c.server.Decider.Admission.HoldIfBehind()
			}
			return n, nil
		}
		if since.IsZero() {
			since = time.Now()
		}
		if err := c.respond(); err != nil {
			_ = c.Close() // net/http must not write after half a response
			return 0, err
		}
	}
}

// shed reports whether a request is rejected, and if so prepares c.response. It blocks while the
// request is queued.
func (c *sheddingConn) shed(header []byte) bool {
	decider := c.server.Decider
	if !decider.Admission.IsBusy() || c.position.Load() != betweenRequests {
		return false
	}
	r, ok := scanRequest(string(header))
	if !ok || !c.server.acceptsToken(r.token) {
		return false // a caller without the token gets no place in the queue, and no reason to fail open
	}
	if c.remote == "" {
		c.remote, c.socket = c.RemoteAddr().String(), httpbody.ConnAt(c.LocalAddr())
	}
	method := metrics.Check
	if r.lease {
		method = metrics.Acquire
	}
	request := &admission.Request{
		Context: context.Background(), Flow: c.server.flows.of(c.remote, r.key),
		Arrived: decider.Admission.Arrival(c.socket), Timeout: r.wait,
		Checks: 1, Acquires: r.lease,
	}
	if c.awaitTurn(request) || !decider.RejectEarly(request, method, r.key) {
		c.submitted.Store(request)
		return false
	}
	decider.Admission.HoldResponse(request, admission.UnparsedHTTP)
	c.response = c.server.appendRejection(c.response[:0], &r)
	return true
}

// awaitTurn submits a request, and reports whether it may go on.
func (c *sheddingConn) awaitTurn(request *admission.Request) bool {
	controller := c.server.Decider.Admission
	if controller.AwaitTurn(request) == admission.Admitted && httpbody.IsClosedByClient(c.socket) {
		controller.Abandon(request)
	}
	return request.Outcome() == admission.Admitted
}

func (c *sheddingConn) respond() error {
	_ = c.SetWriteDeadline(time.Now().Add(c.server.http.WriteTimeout))
	_, err := c.Write(c.response)
	_ = c.SetWriteDeadline(time.Time{})
	return err
}

// CloseWrite closes the sending side: see [secure.CloseWrite].
func (c *sheddingConn) CloseWrite() error { return secure.CloseWrite(c.Conn) }

// A sheddingTLSConn has the method that net/http needs to set Request.TLS.
type sheddingTLSConn struct{ *sheddingConn }

func (c sheddingTLSConn) ConnectionState() tls.ConnectionState {
	return c.Conn.(*tls.Conn).ConnectionState()
}

// A sheddingListener makes each HTTP/1 connection a sheddingConn. TLS handshakes must be complete.
type sheddingListener struct {
	net.Listener
	server *Server
}

func (l sheddingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	shedding := &sheddingConn{Conn: conn, server: l.server}
	if guard := l.server.Guard; guard == nil || !guard.Authenticated() { // else a request must get past it first
		shedding.position.Store(betweenRequests)
	}
	switch encrypted, ok := conn.(*tls.Conn); {
	case !ok:
		return shedding, nil
	case encrypted.ConnectionState().NegotiatedProtocol == "h2":
		return conn, nil
	}
	return sheddingTLSConn{shedding}, nil
}

type sheddingConnKey struct{}

// addSheddingConns puts each request's connection into its context, for noteParsed.
func addSheddingConns(s *http.Server) {
	inner := s.ConnContext
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		if inner != nil {
			ctx = inner(ctx, conn)
		}
		if encrypted, ok := conn.(sheddingTLSConn); ok {
			conn = encrypted.sheddingConn
		}
		return context.WithValue(ctx, sheddingConnKey{}, conn)
	}
}

// noteParsed tells a request's connection that net/http has parsed its header. net/http reads only
// when it needs more, so that header ended in the last read.
//
// It returns what the connection has submitted for admission, or nil.
func noteParsed(r *http.Request) *admission.Request {
	c, ok := r.Context().Value(sheddingConnKey{}).(*sheddingConn)
	if !ok || r.Body != http.NoBody {
		return nil
	}
	c.position.CompareAndSwap(afterHeader, betweenRequests)
	return c.submitted.Swap(nil)
}
