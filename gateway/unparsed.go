package gateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/limiter/contract"
)

// A clientConn is the connection of a client over HTTP/1.1, or over HTTP/2 without TLS, which it leaves alone.
// Go's server itself answers what it cannot parse as a
// request, such as headers that are too large or an unknown version. A clientConn replaces such an answer by the
// contract's error. Without it a client with a bare % in its path, as in /files/100%, or with too many cookies would get
// plain text, without the code, request id and headers that the contract promises.
type clientConn struct {
	net.Conn
	gateway  *Gateway
	serving  atomic.Bool // a request was parsed, and its response may not be complete
	answered atomic.Bool // the contract's answer was written
	http2    atomic.Bool
}

type clientConnKey struct{}

// A clientListener returns each connection of HTTP/1.1 as a *clientConn.
type clientListener struct {
	net.Listener
	gateway *Gateway
}

// Accept returns the next connection. One of HTTP/2 stays a *tls.Conn, by which Go's server knows its version.
func (l clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if c, ok := conn.(*tls.Conn); ok && c.ConnectionState().NegotiatedProtocol == "h2" {
		return conn, nil
	}
	return &clientConn{Conn: conn, gateway: l.gateway}, nil
}

// withConn returns ctx with the connection c in it, for beginRequest. The HTTP server calls it as its ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, clientConnKey{}, c)
}

// beginRequest notes that the gateway answers r, so that its connection does not replace the answer. It also sets
// r.TLS, because Go's server does not see that the connection uses TLS. It has no effect on a request over HTTP/2.
func beginRequest(r *http.Request) {
	c, ok := r.Context().Value(clientConnKey{}).(*clientConn)
	if !ok {
		return
	}
	c.serving.Store(true)
	if secured, ok := c.Conn.(*tls.Conn); ok {
		state := secured.ConnectionState()
		r.TLS = &state // Go's server sees no *tls.Conn
	}
}

// endRequest notes that the response on conn is complete. If Go's server writes to conn before the next request is
// parsed, the connection replaces that.
func endRequest(conn net.Conn) {
	if c, ok := conn.(*clientConn); ok {
		c.serving.Store(false)
	}
}

// Write sends b if it belongs to the response to a request. That is so from beginRequest to endRequest. At other times b is an
// answer of Go's server: the first such Write sends the contract's error in its place, and later ones send nothing. Both return
// len(b) unless sending fails.
func (c *clientConn) Write(b []byte) (int, error) {
	if c.serving.Load() || c.http2.Load() {
		return c.Conn.Write(b)
	}
	if !c.answered.Load() && !bytes.HasPrefix(b, []byte("HTTP/")) { // the first frame of HTTP/2
		c.http2.Store(true)
		if budgeted, ok := httpbody.Below(c.Conn).(*budgetedConn); ok {
			budgeted.setBase(http2ConnMemory)
		}
		return c.Conn.Write(b)
	}
	if !c.answered.Swap(true) {
		httpbody.Linger(c.LocalAddr()) // the client may still be sending an upload
		if _, err := c.Conn.Write(c.gateway.unparsedAnswer(b, c.RemoteAddr())); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// CloseWrite closes the sending side of the connection, if it can be closed alone. Go's server uses that to let the
// client read the last response.
func (c *clientConn) CloseWrite() error { return secure.CloseWrite(c.Conn) }

// unparsedAnswer returns a complete HTTP/1.1 response with the contract's error, to send to client in place of own. own is the
// raw response of Go's server to a request that it could not parse; only its status counts. 501 gives not_implemented, and all
// else invalid_request.
func (g *Gateway) unparsedAnswer(own []byte, client net.Addr) []byte {
	e := contract.Error{Code: contract.InvalidRequest}
	// HTTP/1.1 501 Not Implemented
	if _, rest, ok := bytes.Cut(own, []byte(" ")); ok && len(rest) >= 3 {
		switch status, _ := strconv.Atoi(string(rest[:3])); status {
		case http.StatusNotImplemented:
			e.Code = contract.NotImplemented
		case http.StatusRequestHeaderFieldsTooLarge:
			e = errHeadersTooLarge
		}
	}
	return g.wireError(e, client)
}

// wireError returns e as a complete response of HTTP/1.1 that closes the connection. client is the address that the
// response is for.
func (g *Gateway) wireError(e contract.Error, client net.Addr) []byte {
	answer := replacement{header: http.Header{}}
	g.refuseUnread(&answer, &http.Request{URL: &url.URL{}, RemoteAddr: client.String()}, e)
	answer.header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	res := http.Response{
		StatusCode: answer.status, ProtoMajor: 1, ProtoMinor: 1, Header: answer.header,
		ContentLength: int64(answer.body.Len()), Body: io.NopCloser(&answer.body), Close: true,
	}
	var wire bytes.Buffer
	_ = res.Write(&wire) // to memory
	return wire.Bytes()
}

// refuseUnread answers r with e, and ignores the headers of r except its media type. It takes nothing from any limit. The response shows the limit of
// the address in r.RemoteAddr.
func (g *Gateway) refuseUnread(w http.ResponseWriter, r *http.Request, e contract.Error) {
	bare := *r
	bare.Header = http.Header{"Content-Type": r.Header["Content-Type"]}
	x := newExchange(g, w, &bare, nil)
	x.serve(func(in *request) match {
		return match{caller: in.rules.callerOf(in), rule: &route.Rule{Unlimited: true}, rejection: &e}
	})
	x.out.finish()
}

var errHeadersTooLarge = contract.Error{Code: contract.InvalidRequest, Message: "The headers of the request are too large."}

// headerBytes returns the size of the headers of r in bytes, about as HTTP/1.1 would send them.
func headerBytes(r *http.Request) int {
	size := len(r.Method) + len(r.RequestURI) + len(r.Host)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value) + len(": \r\n")
		}
	}
	return size
}
