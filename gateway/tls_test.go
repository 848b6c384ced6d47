package gateway_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

// secured is a gateway that speaks TLS with its clients.
type secured struct {
	*rig
	trust *tls.Config
	stop  func() // see rig.serve
	done  <-chan error
}

func overTLS(t *testing.T, s setup) *secured {
	t.Helper()
	ca := pkitest.New(t, "ca")
	pair := ca.Issue("127.0.0.1")
	guard, err := secure.Open(secure.Port{Name: "listen", Cert: pair.Cert, Key: pair.Key, Public: true}, slog.New(slog.DiscardHandler), "h2", "http/1.1")
	if err != nil {
		t.Fatal(err)
	}
	s.unserved = true
	r := newRig(t, s)
	r.gateway.TLS = guard.TLS()
	stop, done := r.serve(t)
	r.url = strings.Replace(r.url, "http:", "https:", 1)
	trust := ca.Client(nil)
	trust.ServerName = "127.0.0.1"
	return &secured{r, trust, stop, done}
}

// A visitor is a client with one protocol.
type visitor struct {
	*secured
	protocol string
}

// eachProtocol runs a test with clients of HTTP/1.1 and of HTTP/2.
var protocols = []string{"HTTP/1.1", "HTTP/2.0"}

// eachProtocol runs a test for HTTP/1.1 and for HTTP/2, each in a bubble.
func eachProtocol(t *testing.T, test func(t *testing.T, protocol string)) {
	t.Helper()
	for _, protocol := range protocols {
		runInBubble(t, protocol, func(t *testing.T) { test(t, protocol) })
	}
}

// eachProtocolOnSockets runs a test for HTTP/1.1 and for HTTP/2, each with a gateway on real sockets.
func eachProtocolOnSockets(t *testing.T, s setup, test func(t *testing.T, v *visitor)) {
	t.Helper()
	s.network = loopback{}
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) { test(t, visit(t, protocol, s)) })
	}
}

// visit starts a gateway with TLS, and returns a client of it that speaks protocol.
func visit(t *testing.T, protocol string, s setup) *visitor {
	t.Helper()
	r := overTLS(t, s)
	r.transport.TLSClientConfig, r.transport.ForceAttemptHTTP2 = r.trust.Clone(), protocol == "HTTP/2.0"
	return &visitor{r, protocol}
}

// ask sends a request, and closes the answer at the end of the test.
func (v *visitor) ask(t *testing.T, method, path, key string, body io.Reader, change ...func(*http.Request)) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, v.url+path, body)
	if err != nil {
		t.Fatal(err)
	}
	if key != "" {
		req.Header.Set("Authorization", "Bearer "+key)
	}
	for _, f := range change {
		f(req)
	}
	res, err := v.transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = res.Body.Close() })
	if res.Proto != v.protocol {
		t.Fatalf("the gateway speaks %s", res.Proto)
	}
	return res
}

// request sends a request, and reads the answer.
func (v *visitor) request(t *testing.T, method, path, key string, body io.Reader, change ...func(*http.Request)) result {
	t.Helper()
	res := v.ask(t, method, path, key, body, change...)
	b, err := io.ReadAll(res.Body)
	_ = res.Body.Close()
	return result{res.StatusCode, res.Header, res.Trailer, b, err}
}

// Refusals, limits of uploads and headers are the same over TLS.
func TestContractOverTLS(t *testing.T) {
	eachProtocolOnSockets(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, r.Header.Get("X-Forwarded-Proto"))
	}}, func(t *testing.T, v *visitor) {
		res := v.request(t, "GET", "/", enterprise, nil)
		if res.status != http.StatusOK || string(res.body) != "https" {
			t.Errorf("status %d; the client spoke %s", res.status, res.body)
		}
		res.wantHeaders(t)
		v.request(t, "POST", "/run", suspended, nil).wantError(t, contract.Forbidden)
		v.request(t, "POST", "/", free, strings.NewReader(strings.Repeat("x", 2<<10))).wantError(t, contract.PayloadTooLarge)
		unsized := io.MultiReader(strings.NewReader(strings.Repeat("x", 2<<10)))
		v.request(t, "POST", "/", free, unsized).wantError(t, contract.PayloadTooLarge)
		long := func(r *http.Request) { r.Header.Set("X-Long", strings.Repeat("x", 80<<10)) }
		v.request(t, "GET", "/", enterprise, nil, long).wantError(t, contract.InvalidRequest)
		for range 10 {
			v.request(t, "GET", "/", unlisted, nil)
		}
		denied := v.request(t, "GET", "/", unlisted, nil)
		denied.wantError(t, contract.RateLimitExceeded)
		if wait := denied.number(t, contract.HeaderRetryAfter); wait < 1 || wait > 60 {
			t.Errorf("Retry-After is %d", wait)
		}
	})
}

// A response can be sent while the upload is still arriving.
func TestFullDuplexOverTLS(t *testing.T) {
	eachProtocol(t, func(t *testing.T, protocol string) {
		v := visit(t, protocol, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			client := http.NewResponseController(w)
			_ = client.EnableFullDuplex()
			b := make([]byte, 1)
			for {
				if _, err := io.ReadFull(r.Body, b); err != nil {
					return
				}
				_, _ = w.Write(b)
				_ = client.Flush()
			}
		}})
		body, upload := io.Pipe()
		go func() { _, _ = io.WriteString(upload, "a") }()
		res := v.ask(t, "POST", "/", enterprise, body)
		for _, letter := range []string{"a", "b", "c"} {
			got := make([]byte, 1)
			if _, err := io.ReadFull(res.Body, got); err != nil || string(got) != letter {
				t.Fatalf("got %q, %v; want %s", got, err, letter)
			}
			if letter != "c" {
				_, _ = io.WriteString(upload, string(letter[0]+1))
			}
		}
		_ = upload.Close()
		if rest, err := io.ReadAll(res.Body); err != nil || len(rest) > 0 {
			t.Errorf("the answer ends with %q, %v", rest, err)
		}
	})
}

// An answer before the end of the upload arrives, and with HTTP/2 other requests of the connection go on.
func TestEarlyAnswerOverTLS(t *testing.T) {
	eachProtocol(t, func(t *testing.T, protocol string) {
		release := make(chan struct{})
		v := visit(t, protocol, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).EnableFullDuplex() // else it waits for the upload
			if r.URL.Path == "/slow" {
				_ = http.NewResponseController(w).Flush()
				<-release
			}
			_, _ = io.WriteString(w, "done")
		}})
		slow := v.ask(t, "GET", "/slow", enterprise, nil)
		body, upload := io.Pipe()
		defer upload.Close()
		go func() { _, _ = io.WriteString(upload, "the rest never comes") }()
		if res := v.request(t, "POST", "/", enterprise, body); res.status != http.StatusOK || string(res.body) != "done" {
			t.Errorf("status %d, %q, %v", res.status, res.body, res.err)
		}
		release <- struct{}{}
		if b, err := io.ReadAll(slow.Body); err != nil || string(b) != "done" {
			t.Errorf("the request beside it got %q, %v", b, err)
		}
	})
}

// The ceiling ends what a client holds up, and frees its slot.
func TestSyncCeilingOverTLS(t *testing.T) {
	eachProtocol(t, func(t *testing.T, protocol string) {
		v := visit(t, protocol, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RawQuery == "endless" {
				flood(w, r)
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}})
		body, upload := io.Pipe()
		defer upload.Close()
		go func() { _, _ = io.WriteString(upload, "half") }()
		start := time.Now()
		v.request(t, "POST", "/run", free, body).wantError(t, contract.SyncTimeoutUpgradeAsync)
		wantElapsed(t, start, syncCeiling)
		v.waitInUse(t, free, 0)

		v.ask(t, "POST", "/run?endless", free, nil) // nobody reads the answer
		want := syncCeiling + gateway.AnswerPatience
		if protocol == "HTTP/1.1" {
			want += 5 * time.Second // the failed write closes the connection, and crypto/tls tries this long to send its alert
		}
		v.wantSlotFreedAfter(t, free, want)
	})
}

// A client that leaves frees its slot.
func TestClientGoneOverTLS(t *testing.T) {
	started := make(chan struct{})
	eachProtocolOnSockets(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/run" {
			started <- struct{}{}
			<-r.Context().Done()
		}
	}}, func(t *testing.T, v *visitor) {
		ctx, leave := context.WithCancel(t.Context())
		gone := make(chan error)
		go func() {
			req, _ := http.NewRequestWithContext(ctx, "POST", v.url+"/run", nil)
			req.Header.Set("Authorization", "Bearer "+free)
			res, err := v.transport.RoundTrip(req)
			if err == nil {
				res.Body.Close()
			}
			gone <- err
		}()
		testwait.Receive(t, "the upstream has the request", started)
		leave()
		if <-gone == nil {
			t.Error("the client got an answer")
		}
		v.waitInUse(t, free, 0)
	})
}

// tlsDial opens a connection with HTTP/1.1.
func (s *secured) tlsDial(t *testing.T) *tls.Conn {
	t.Helper()
	conn := tls.Client(s.dial(t), s.trust)
	if err := conn.Handshake(); err != nil {
		t.Fatal(err)
	}
	return conn
}

// WebSockets are opened over HTTP/1.1, beside HTTP/2.
func TestWebSocketOverTLS(t *testing.T) {
	s := overTLS(t, setup{network: loopback{}, upstream: func(w http.ResponseWriter, _ *http.Request) {
		conn, rw := upgrade(t, w, "")
		defer conn.Close()
		line, _ := rw.ReadString('\n')
		io.WriteString(conn, "echo "+line)
	}})
	conn := s.tlsDial(t)
	fmt.Fprintf(conn, "GET /socket HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", pro)
	in := bufio.NewReader(conn)
	res, err := http.ReadResponse(in, nil)
	if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%v, %v", res, err)
	}
	io.WriteString(conn, "hello\n")
	if line, err := in.ReadString('\n'); line != "echo hello\n" {
		t.Errorf("got %q, %v", line, err)
	}
}

// Data that is not a request gets the contract's error, also from a client that does not speak TLS.
func TestUnparsedRequestsOverTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := overTLS(t, setup{})
		secured := s.tlsDial(t)
		plain := s.dial(t)
		for name, conn := range map[string]io.ReadWriter{"nonsense\r\n\r\n": secured, "GET / HTTP/1.1\r\nHost: x\r\n\r\n": plain} {
			io.WriteString(conn, name)
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatalf("%q: %v", name, err)
			}
			b, _ := io.ReadAll(res.Body)
			res.Body.Close()
			result{status: res.StatusCode, header: res.Header, body: b}.wantError(t, contract.InvalidRequest)
		}
	})
}

// A client that never completes its handshake doesn't delay other clients, and is disconnected
// after a timeout.
func TestStalledHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := overTLS(t, setup{})
		stalled, start := s.dial(t), time.Now()
		io.WriteString(stalled, "\x16\x03\x01")
		for range 3 {
			s.tlsDial(t)
		}
		wantElapsed(t, start, 0)
		io.Copy(io.Discard, stalled)
		wantElapsed(t, start, gateway.ReadHeaderTimeout)
	})
}

// Such a client doesn't delay the end of the gateway either.
func TestStopDuringAStalledHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := overTLS(t, setup{})
		io.WriteString(s.dial(t), "\x16\x03\x01")
		synctest.Wait()
		start := time.Now()
		s.stop()
		if err := testwait.Receive(t, "Serve returns", s.done); err != nil {
			t.Error(err)
		}
		wantElapsed(t, start, 0)
	})
}

// When clients refuse the gateway's certificate, every customer is shut out: the default log says so, in one line a
// minute for all clients together. What strangers do wrong is counted alone.
func TestClientsThatRefuseTheCertificateAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testlog.Log
		pair := pkitest.New(t, "ca").Issue("127.0.0.1")
		guard, err := secure.Open(secure.Port{Name: "listen", Cert: pair.Cert, Key: pair.Key, Public: true}, log.Logger(slog.LevelInfo), "http/1.1")
		if err != nil {
			t.Fatal(err)
		}
		r := newRig(t, setup{unserved: true})
		r.gateway.TLS, r.gateway.HandshakeFailed = guard.TLS(), guard.ReportHandshake
		r.serve(t)

		for range 2 {
			trust := pkitest.New(t, "another").Client(nil)
			trust.ServerName = "127.0.0.1"
			if tls.Client(r.dial(t), trust).Handshake() == nil {
				t.Fatal("a client takes a certificate of an authority that it does not know")
			}
		}
		r.request(t, "GET", "/", "", nil)
		synctest.Wait()

		want := map[secure.Cause]uint64{secure.Distrusted: 2, secure.PlainText: 1, secure.NotAccepted: 0}
		if got := guard.Refusals(); !maps.Equal(got, want) {
			t.Errorf("counted %v, want %v", got, want)
		}
		if lines := strings.Split(strings.TrimSpace(log.String()), "\n"); len(lines) != 1 || !strings.Contains(lines[0], "cause=certificate_distrusted") {
			t.Errorf("the log has %q", lines)
		}
	})
}
