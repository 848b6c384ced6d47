package gateway_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

// Requests under way finish, and their slots are free when Serve returns.
func TestStopLetsRequestsFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started, finish := make(chan struct{}), make(chan struct{})
		r := newRig(t, setup{unserved: true, upstream: func(w http.ResponseWriter, _ *http.Request) {
			close(started)
			<-finish
			io.WriteString(w, "done")
		}})
		stop, done := r.serve(t)
		answer := make(chan result)
		go func() { answer <- r.request(t, "POST", "/run", free, nil) }()
		testwait.Receive(t, "the upstream has the request", started)
		stop()
		time.Sleep(gateway.DefaultDrainTimeout - time.Second)
		if _, err := r.network.DialContext(t.Context(), "tcp", r.address()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a new connection got %v, want it to be refused", err)
		}
		close(finish)
		if res := testwait.Receive(t, "the response arrives", answer); res.status != 200 || string(res.body) != "done" {
			t.Errorf("status %d, %q", res.status, res.body)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use", n)
		}
	})
}

// lateListener keeps its server accepting until the server closes it too.
type lateListener struct {
	net.Listener
	closed chan struct{} // once by the gateway, once by its server
}

func (l lateListener) Accept() (net.Conn, error) {
	<-l.closed
	<-l.closed
	return nil, net.ErrClosed
}

func (l lateListener) Close() error {
	l.closed <- struct{}{}
	return l.Listener.Close()
}

// An idle gateway ends without an error, although its listener is already closed when the server closes it.
func TestStopWhileItStillAccepts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{unserved: true})
		l := listen(t, r.network)
		ctx, stop := context.WithCancel(t.Context())
		stop()
		if err := r.gateway.Serve(ctx, lateListener{l, make(chan struct{}, 8)}); err != nil {
			t.Error(err)
		}
	})
}

// Requests that take longer than DrainTimeout are cut off, and their slots become free.
func TestStopCutsOffWhatDoesNotFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := make(chan struct{})
		r := newRig(t, setup{unserved: true, upstream: func(_ http.ResponseWriter, r *http.Request) {
			close(started)
			<-r.Context().Done()
		}})
		stop, done := r.serve(t)
		broke := make(chan error)
		go func() {
			req, _ := http.NewRequest("POST", r.url+"/run", nil)
			req.Header.Set("Authorization", "Bearer "+free)
			res, err := r.transport.RoundTrip(req)
			if err == nil {
				res.Body.Close()
			}
			broke <- err
		}()
		testwait.Receive(t, "the upstream has the request", started)
		start := time.Now()
		stop()
		if err := <-done; err == nil || !strings.Contains(err.Error(), "aborted the requests") {
			t.Errorf("Serve returned %v", err)
		}
		wantElapsed(t, start, gateway.DefaultDrainTimeout)
		if n := r.held(t, free); n != 0 {
			t.Errorf("%d runs in use when Serve returned", n)
		}
		if <-broke == nil {
			t.Error("the client got an answer")
		}
	})
}

// Serve returns only after the requests that it cut off have released their leases. It waits for
// them on a mutex, which would stop the clock of a bubble.
func TestStopWaitsForLeases(t *testing.T) {
	started, proceed := make(chan struct{}), make(chan struct{})
	r := newRig(t, setup{
		network: loopback{}, unserved: true,
		release: func() { <-proceed },
		upstream: func(_ http.ResponseWriter, r *http.Request) {
			close(started)
			<-r.Context().Done()
		},
	})
	r.gateway.DrainTimeout = time.Nanosecond
	stop, done := r.serve(t)
	fmt.Fprintf(r.dial(t), "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 0\r\n\r\n", free)
	testwait.Receive(t, "the upstream has the request", started)
	stop()
	testwait.Until(t, "Serve waits or returns", func() bool { return r.gateway.WaitsForLeases() || len(done) > 0 })
	if len(done) > 0 {
		t.Error("Serve returned before the lease was released")
	}
	close(proceed)
	testwait.Receive(t, "Serve returns", done)
	if n := r.held(t, free); n != 0 {
		t.Errorf("%d runs in use when Serve returned", n)
	}
}

// A WebSocket whose client does not read is cut off too.
func TestStopCutsOffAWebSocketThatIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := make(chan struct{})
		r := newRig(t, setup{
			unserved: true,
			config:   func(c *config.Config) { c.Routes = []route.Rule{{Pattern: "GET /socket", Run: true}} },
			upstream: func(w http.ResponseWriter, _ *http.Request) {
				conn, _, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
					return
				}
				defer conn.Close()
				io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
				for err == nil {
					conn.SetWriteDeadline(time.Now().Add(300 * time.Millisecond))
					_, err = conn.Write(make([]byte, 1<<16))
				}
				close(stuck)
				io.Copy(io.Discard, conn)
			},
		})
		stop, done := r.serve(t)
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET /socket HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", free)
		<-stuck
		start := time.Now()
		stop()
		if err := testwait.Receive(t, "Serve returns", done); err != nil {
			t.Error(err)
		}
		wantElapsed(t, start, 0)
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use when Serve returned", n)
		}
	})
}

func TestServeReportsABrokenListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{unserved: true})
		l := listen(t, r.network)
		l.Close()
		if err := r.gateway.Serve(context.Background(), l); err == nil {
			t.Error("Serve returned nil")
		}
	})
}

// Requests of unusual forms also get the contract's errors.
func TestOddRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		for _, line := range []string{"OPTIONS * HTTP/1.1", "CONNECT x:443 HTTP/1.1", "GET http://elsewhere/public/%2e%2e HTTP/1.1", "X / HTTP/1.1"} {
			conn := r.dial(t)
			io.WriteString(conn, line+"\r\nHost: x\r\nConnection: close\r\n\r\n")
			b, err := io.ReadAll(conn)
			if err != nil || !strings.HasPrefix(string(b), "HTTP/1.1 401") || !strings.Contains(string(b), "X-RateLimit-Limit: 5") {
				t.Errorf("%s: %q, %v", line, b, err)
			}
		}
	})
}

// Data that Go's server cannot parse as a request also gets the contract's errors.
func TestUnparsedRequests(t *testing.T) {
	wantUnparsed(t, newRig(t, setup{network: loopback{}}), map[string]contract.Code{
		"nothing-but-nonsense\r\n\r\n":                                                contract.InvalidRequest,
		"GET / HTTP/1.1\r\n\r\n":                                                      contract.InvalidRequest, // no Host
		"GET / HTTP/3.0\r\nHost: x\r\n\r\n":                                           contract.InvalidRequest,
		"GET / HTTP/1.1\r\nHost: x\r\nExpect: wonders\r\n\r\n":                        contract.InvalidRequest,
		"POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: zip\r\n\r\n":                contract.NotImplemented,
		"GET / HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 80<<10) + "\r\n\r\n": contract.InvalidRequest,
	})
}

// Go's server needs 14 bytes to rule out HTTP/2, and waits for them until its timeout.
func TestAVeryShortUnparsedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wantUnparsed(t, newRig(t, setup{}), map[string]contract.Code{"nonsense\r\n\r\n": contract.InvalidRequest})
	})
}

// wantUnparsed sends each request on a new and on a used connection, and checks the error.
func wantUnparsed(t *testing.T, r *rig, codes map[string]contract.Code) {
	for request, want := range codes {
		for _, before := range []string{"", "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + enterprise + "\r\n\r\n"} {
			conn := r.dial(t)
			in := bufio.NewReader(conn)
			if before != "" { // on a connection that has served another
				io.WriteString(conn, before)
				res, err := http.ReadResponse(in, nil)
				if err != nil {
					t.Fatal(err)
				}
				if b, err := io.ReadAll(res.Body); res.StatusCode != 200 || string(b) != "fine" || err != nil {
					t.Fatalf("status %d, %q, %v", res.StatusCode, b, err)
				}
				res.Body.Close()
			}
			io.WriteString(conn, request)
			res, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Errorf("%.60q: %v", request, err)
				continue
			}
			b, err := io.ReadAll(res.Body)
			res.Body.Close()
			if err != nil || !res.Close || res.Header.Get("Access-Control-Allow-Origin") != "*" {
				t.Errorf("%.60q: %v, %v", request, err, res.Header)
			}
			result{status: res.StatusCode, header: res.Header, body: b}.wantError(t, want)
		}
	}
}

func TestNewRefuses(t *testing.T) {
	good, _ := url.Parse("http://127.0.0.1:9000/base")
	limiter := &failingLimiter{}
	log := slog.New(slog.DiscardHandler)
	if _, err := gateway.New(config.Default(), good, limiter, log); err != nil {
		t.Errorf("New: %v", err)
	}
	for _, bad := range []string{"", "127.0.0.1:9000", "ftp://x", "http://", "http://u:p@x", "http://x?q=1", "http://x#f"} {
		u, err := url.Parse(bad)
		if err != nil {
			u = nil
		}
		if _, err := gateway.New(config.Default(), u, limiter, log); err == nil || !strings.Contains(err.Error(), "upstream") {
			t.Errorf("New with upstream %q: %v", bad, err)
		}
	}
	if _, err := gateway.New(config.Default(), good, nil, log); err == nil {
		t.Error("New without a limiter did not fail")
	}
	if _, err := gateway.New(config.Config{}, good, limiter, log); err == nil || !strings.Contains(err.Error(), "policy: ") {
		t.Errorf("New with an empty Config: %v", err)
	}
}

func TestUpstreamWithAPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan string, 1)
		up := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r.URL.Path }})
		// A gateway in front of a gateway: its errors are the contract's, and pass.
		r := newRig(t, setup{network: up.network, at: up.url + "/v1/"})
		if res := r.request(t, "GET", "/verify", pro, nil); res.status != 200 {
			t.Errorf("status %d", res.status)
		}
		if got := <-seen; got != "/v1/verify" {
			t.Errorf("path is %s", got)
		}
		r.request(t, "GET", "/verify", unlisted, nil)
		<-seen
		for range 10 {
			up.request(t, "POST", "/templates", free, nil).wantError(t, contract.Forbidden)
		}
		r.request(t, "GET", "/verify", free, nil).wantError(t, contract.RateLimitExceeded)
	})
}
