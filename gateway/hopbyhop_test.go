package gateway_test

import (
	"bufio"
	"fmt"
	"net/http"
	"reflect"
	"testing"
	"testing/synctest"
)

const connectionHeaders = "Connection: keep-alive, x-hop\r\nX-Hop: 1\r\nKeep-Alive: timeout=5\r\nUpgrade: h2c\r\nProxy-Connection: keep-alive\r\n"

func TestConnectionHeadersStayWithTheUpstream(t *testing.T) {
	for _, c := range []struct{ informational, final int }{{100, 200}, {102, 200}, {103, 200}, {103, 500}} {
		answer := fmt.Sprintf("HTTP/1.1 %d X\r\nLink: </a.css>\r\n%s: 1\r\nX-RateLimit-Limit: 7\r\n%s\r\n", c.informational, costHeader, connectionHeaders) +
			fmt.Sprintf("HTTP/1.1 %d X\r\nTransfer-Encoding: chunked\r\nTrailer: X-Sum, X-Hop\r\n%s\r\n", c.final, connectionHeaders) +
			"2\r\nok\r\n0\r\nX-Sum: 9\r\n" + connectionHeaders + "\r\n"
		for _, protocol := range protocols {
			runInBubble(t, fmt.Sprint(c, protocol), func(t *testing.T) {
				v := visit(t, protocol, setup{raw: answer, config: costly})
				var hints http.Header
				res := v.request(t, "POST", "/chat", free, nil, func(r *http.Request) {
					*r = *r.WithContext(withHints(r.Context(), func(h http.Header) { hints = h }))
				})
				res.wantHeaders(t)
				if !reflect.DeepEqual(hints, http.Header{"Link": {"</a.css>"}, costHeader: {"1"}}) {
					t.Errorf("the informational response has %v", hints)
				}
				for _, name := range []string{"Link", "Connection", "X-Hop", "Keep-Alive", "Upgrade", "Proxy-Connection"} {
					if res.header[name] != nil {
						t.Errorf("the final response has %s", name)
					}
				}
				if res.status != c.final || res.err != nil || c.final == 200 && !reflect.DeepEqual(res.trailer, http.Header{"X-Sum": {"9"}}) {
					t.Errorf("status %d, %v, trailer %v", res.status, res.err, res.trailer)
				}
			})
		}
	}
}

// A client of HTTP/1.0, such as nginx by default, would take an informational response for the final one.
func TestHTTP10GetsNoInformationalResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{raw: "HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"})
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n", free)
		if res, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || res.StatusCode != 200 {
			t.Errorf("%v, %v", res, err)
		}
	})
}
