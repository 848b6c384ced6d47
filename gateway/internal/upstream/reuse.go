package upstream

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// A request that is sent while the upstream closes the connection is lost, and a POST cannot be
// repeated. This file predicts when an upstream closes an HTTP/1 connection without saying so.

const (
	// usualIdleTimeout is when uvicorn (and so vLLM), llama-server, Node.js and Apache close an
	// idle connection by default.
	usualIdleTimeout = 5 * time.Second
	// idleMargin covers the network's delay and the inaccuracy of the upstream's timer.
	idleMargin = time.Second
)

// http1Conn returns the upstreamConn below conn, or nil if conn speaks HTTP/2.
func http1Conn(conn net.Conn) *upstreamConn {
	for {
		secured, ok := conn.(*tls.Conn)
		if !ok {
			c, _ := conn.(*upstreamConn)
			return c
		}
		if secured.ConnectionState().NegotiatedProtocol == "h2" {
			return nil
		}
		conn = secured.NetConn()
	}
}

// mayBeClosing reports whether the upstream may be about to close c, which has been idle for so
// long. If c has outlived usualIdleTimeout, the upstream has a longer one, and c stays in use.
func (c *upstreamConn) mayBeClosing(idle time.Duration) bool {
	if c.retired.Load() {
		return true
	}
	if timeout := time.Duration(c.idleTimeout.Load()); timeout > 0 {
		return idle >= timeout-min(idleMargin, timeout/2)
	}
	return (idle - usualIdleTimeout).Abs() <= idleMargin
}

// noteResponse records what res, which arrived on c, tells about the future of c. An event stream
// retires c, because llama-server closes the connection after each.
//
// The pool takes c back only once the body has been read, which is after this call. So whoever
// gets c next sees that it is retired. A response without a body has given c back already.
func (c *upstreamConn) noteResponse(res *http.Response) {
	c.idleTimeout.Store(int64(keepAliveTimeout(res.Header.Get("Keep-Alive"))))
	if isEventStream(res.Header) && res.Body != http.NoBody && res.StatusCode != http.StatusSwitchingProtocols {
		c.retired.Store(true)
		res.Body = lastBody{res.Body, c}
	}
}

func isEventStream(h http.Header) bool {
	mediaType, _, _ := strings.Cut(h.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(mediaType), "text/event-stream")
}

// keepAliveTimeout returns the timeout in a Keep-Alive header such as "timeout=5, max=100", or 0.
func keepAliveTimeout(header string) time.Duration {
	for param := range strings.SplitSeq(header, ",") {
		if name, value, _ := strings.Cut(strings.TrimSpace(param), "="); strings.EqualFold(name, "timeout") {
			seconds, _ := strconv.ParseUint(value, 10, 16) // 0 if it is no number
			return time.Duration(seconds) * time.Second
		}
	}
	return 0
}

// A lastBody is the body of the last response on a connection, and closes that too.
type lastBody struct {
	io.ReadCloser
	conn net.Conn
}

func (b lastBody) Close() error {
	defer b.conn.Close()
	return b.ReadCloser.Close()
}
