package gateway

import (
	"net/http"
	"strings"
)

// removeConnectionHeaders removes from h the headers that concern one connection only: the standard ones, and those that
// connection, the values of a header Connection, names. httputil.ReverseProxy leaves them in informational responses and
// in trailers, and a client of HTTP/2 ends the stream at one. h and connection may be nil.
func removeConnectionHeaders(h http.Header, connection []string) {
	if len(h) == 0 {
		return
	}
	for _, names := range connection {
		for name := range strings.SplitSeq(names, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range []string{
		"Connection", "Proxy-Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
	} {
		delete(h, name)
	}
}

// RoundTrip sends r to the upstream, by callModel if the body of a model's request is in memory. It blocks until the response's
// header has come, and the caller must close the body. It notes the response's header Connection, which the proxy removes before
// the trailers come.
func (x *exchange) RoundTrip(r *http.Request) (*http.Response, error) {
	call := x.gateway.transport.RoundTrip
	if x.model != nil && x.model.buffered {
		call = x.callModel
	}
	res, err := call(r)
	if err == nil {
		x.connection = res.Header["Connection"]
	}
	return res, err
}

// filterTrailer takes the cost out of the upstream's trailer, and removes what is not for the client.
func (x *exchange) filterTrailer(trailer http.Header) {
	x.readCost(trailer)
	removeOwnHeaders(trailer)
	x.hideAccount(trailer)
	removeConnectionHeaders(trailer, x.connection)
}
