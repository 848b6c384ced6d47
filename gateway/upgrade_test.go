package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// The gateway passes on only upgrades to WebSocket. With h2c a client could send requests that no limit and no route
// applies to.
func TestUpgradeIsToWebSocketsOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan http.Header, 1)
		r := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r.Header }})
		for protocol, want := range map[string]string{
			"websocket": "websocket", "WebSocket": "WebSocket",
			"h2c": "", "H2C": "", "websocket, h2c": "", "TLS/1.0": "", "": "",
		} {
			for _, connection := range []string{"Upgrade, HTTP2-Settings", "Upgrade"} {
				conn := r.dial(t)
				fmt.Fprintf(conn, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n"+
					"Connection: %s\r\nConnection: close\r\nUpgrade: %s\r\nHTTP2-Settings: AAMAAABk\r\n\r\n", pro, connection, protocol)
				io.Copy(io.Discard, conn)
				h := <-seen
				if got := h.Get("Upgrade"); got != want || (h.Get("Connection") == "Upgrade") != (want != "") {
					t.Errorf("%q: Upgrade is %q, Connection %q; want %q", protocol, got, h.Get("Connection"), want)
				}
				if got := h.Get("Http2-Settings"); got != "" && want == "" {
					t.Errorf("%q: HTTP2-Settings is %q", protocol, got)
				}
			}
		}
	})
}

// An upstream cannot upgrade a connection if the client did not ask for that.
func TestUpgradeThatWasNotAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, named := range []string{"", "Connection: Upgrade\r\nUpgrade: h2c\r\n"} {
			r := newRig(t, setup{raw: "HTTP/1.1 101 Switching Protocols\r\n" + named + "\r\n"})
			r.request(t, "GET", "/", free, nil).wantError(t, contract.UpstreamError)
		}
	})
}

// upgrade is an upstream that turns the connection of a request into a WebSocket, which the caller closes. Each of the headers ends with a line
// end.
func upgrade(t *testing.T, w http.ResponseWriter, headers string) (net.Conn, *bufio.ReadWriter) {
	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		panic(http.ErrAbortHandler)
	}
	io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+headers+"\r\n")
	return conn, rw
}

// Some clients send the first frame together with the request.
func TestWebSocketFrameBeforeTheResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			conn, rw := upgrade(t, w, "")
			defer conn.Close()
			io.CopyN(conn, rw, int64(len("early late")))
		}})
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET /x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nearly", pro)
		in := bufio.NewReader(conn)
		if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("%v, %v", res, err)
		}
		io.WriteString(conn, " late")
		if echo, err := io.ReadAll(in); string(echo) != "early late" {
			t.Errorf("the upstream got %q, %v", echo, err)
		}
	})
}

// An upgraded connection passes both ways, outlives the sync ceiling, and holds
// its slot until it is closed.
func TestWebSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{
			config: func(c *config.Config) {
				c.Routes = []route.Rule{{Pattern: "GET /socket", Run: true}}
			},
			upstream: func(w http.ResponseWriter, r *http.Request) {
				conn, rw := upgrade(t, w, fmt.Sprintf("X-RateLimit-Limit: 1\r\nX-RateLimit-Lease: %s\r\n", r.Header.Get(gateway.LeaseHeader)))
				defer conn.Close()
				io.Copy(conn, rw)
			},
		})
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET /socket HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nConnection: Upgrade\r\nUpgrade: WebSocket\r\n\r\n", free)
		in := bufio.NewReader(conn)
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		result{status: res.StatusCode, header: res.Header}.wantHeaders(t)
		if res.StatusCode != 101 || res.Header.Get("X-RateLimit-Limit") != "10" {
			t.Fatalf("status %d, %v", res.StatusCode, res.Header)
		}
		time.Sleep(2 * syncCeiling)
		fmt.Fprint(conn, "hello\n")
		if line, err := in.ReadString('\n'); line != "hello\n" {
			t.Fatalf("%q, %v", line, err)
		}
		if n := r.inUse(t, free); n != 1 {
			t.Errorf("%d runs in use, want 1", n)
		}
		conn.Close()
		r.waitInUse(t, free, 0)
	})
}
