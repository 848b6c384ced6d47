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
