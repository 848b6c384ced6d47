package gateway

import (
	"context"
	"crypto/tls"
	"net/http/httptrace"
)

// maxAttempts is how often the upstream may get one request. The second attempt is for a connection that the upstream
// closed because it was idle, just when the gateway used it.
const maxAttempts = 2

// boundAttempts returns a child of ctx, for the request to the upstream. With it the transport sends that request at most
// maxAttempts times, which it counts in x.attempts.
//
// If the upstream closes a connection that was used before, in place of a response, http.Transport sends requests such as GET
// again, on the next idle connection. Without a bound a request at which the upstream crashes would reach it once for each idle
// connection, up to 257 times. HTTP/2 needs no bound: there only requests that the upstream did not begin with are sent again.
func (x *exchange) boundAttempts(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) {
			// The last attempt needs a new connection. If a firewall has forgotten the idle ones, it would fail too, and so would
			// the POSTs that come next.
			if x.attempts > 0 {
				x.gateway.transport.CloseIdleConnections()
			}
		},
		GotConn: func(info httptrace.GotConnInfo) {
			if c, ok := info.Conn.(*tls.Conn); ok && c.ConnectionState().NegotiatedProtocol == "h2" {
				return
			}
			if x.attempts++; x.attempts > maxAttempts {
				_ = info.Conn.Close() // nothing is sent, and the transport gives up once that has happened on a new connection
			}
		},
	})
}
