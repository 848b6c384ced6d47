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
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/gateway"
	"github.com/overten/sluice/internal/testlog"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/secure"
	"github.com/overten/sluice/server/secure/pkitest"
)

// secured is a gateway that speaks TLS with its clients.
type secured struct {
	*rig
	trust *tls.Config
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
	r.serve(t)
	r.url = strings.Replace(r.url, "http:", "https:", 1)
	return &secured{r, ca.Client(nil)}
}

// A visitor is a client with one protocol.
type visitor struct {
	*secured
	transport *http.Transport
}

// eachProtocol runs a test with clients of HTTP/1.1 and of HTTP/2.
func eachProtocol(t *testing.T, s setup, test func(t *testing.T, v *visitor)) {
	t.Helper()
	r := overTLS(t, s)
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		t.Run(protocol, func(t *testing.T) {
			v := &visitor{r, &http.Transport{TLSClientConfig: r.trust.Clone(), DisableCompression: true, ForceAttemptHTTP2: protocol == "HTTP/2.0"}}
			defer v.transport.CloseIdleConnections()
			if res := v.ask(t, "GET", "/public", "", nil); res.Proto != protocol {
				t.Fatalf("the gateway speaks %s", res.Proto)
			}
			test(t, v)
		})
	}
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
	eachProtocol(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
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
			v.request(t, "GET", "/", unlisted+v.transportName(), nil)
		}
		denied := v.request(t, "GET", "/", unlisted+v.transportName(), nil)
		denied.wantError(t, contract.RateLimitExceeded)
		if wait := denied.number(t, contract.HeaderRetryAfter); wait < 1 || wait > 60 {
			t.Errorf("Retry-After is %d", wait)
		}
	})
}

// transportName is different for HTTP/1.1 and HTTP/2.
func (v *visitor) transportName() string { return fmt.Sprint(v.transport.ForceAttemptHTTP2) }

// A response can be sent while the upload is still arriving.
func TestFullDuplexOverTLS(t *testing.T) {
	eachProtocol(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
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
	}}, func(t *testing.T, v *visitor) {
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
	release := make(chan struct{})
	eachProtocol(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex() // else it waits for the upload
		if r.URL.Path == "/slow" {
			_ = http.NewResponseController(w).Flush()
			<-release
		}
		_, _ = io.WriteString(w, "done")
	}}, func(t *testing.T, v *visitor) {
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
	eachProtocol(t, setup{
		config: func(c *gateway.Config) { c.SyncCeiling = shortCeiling },
		upstream: func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/public" {
				return
			}
			if r.URL.RawQuery != "endless" {
				_, _ = io.Copy(io.Discard, r.Body)
				<-r.Context().Done()
				return
			}
			for {
				if _, err := w.Write(make([]byte, 1<<20)); err != nil {
					return
				}
			}
		},
	}, func(t *testing.T, v *visitor) {
		body, upload := io.Pipe()
		defer upload.Close()
		go func() { _, _ = io.WriteString(upload, "half") }()
		v.request(t, "POST", "/run", free, body).wantError(t, contract.SyncTimeoutUpgradeAsync)
		v.waitInUse(t, free, 0)

		v.ask(t, "POST", "/run?endless", free, nil) // nobody reads the answer
		v.waitInUse(t, free, 0)
	})
}

// A client that leaves frees its slot.
func TestClientGoneOverTLS(t *testing.T) {
	started := make(chan struct{})
	eachProtocol(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) {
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
		<-started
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
	conn, err := tls.Dial("tcp", strings.TrimPrefix(s.url, "https://"), s.trust)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// WebSockets are opened over HTTP/1.1, beside HTTP/2.
func TestWebSocketOverTLS(t *testing.T) {
	s := overTLS(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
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
	s := overTLS(t, setup{})
	secured := s.tlsDial(t)
	plain := (&rig{url: strings.Replace(s.url, "https:", "http:", 1)}).dial(t)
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
}

// A client that never completes its handshake delays neither other clients nor the end of the gateway.
func TestStalledHandshake(t *testing.T) {
	s := overTLS(t, setup{})
	stalled := (&rig{url: strings.Replace(s.url, "https:", "http:", 1)}).dial(t)
	io.WriteString(stalled, "\x16\x03\x01")
	for range 3 {
		if err := s.tlsDial(t).Handshake(); err != nil {
			t.Error(err)
		}
	}
}

// When clients refuse the gateway's certificate, every customer is shut out: the default log says so, in one line a
// minute for all clients together. What strangers do wrong is counted alone.
func TestClientsThatRefuseTheCertificateAreLogged(t *testing.T) {
	var log testlog.Log
	pair := pkitest.New(t, "ca").Issue("127.0.0.1")
	guard, err := secure.Open(secure.Port{Name: "listen", Cert: pair.Cert, Key: pair.Key, Public: true}, log.Logger(slog.LevelInfo), "http/1.1")
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, setup{unserved: true})
	r.gateway.TLS, r.gateway.HandshakeFailed = guard.TLS(), guard.ReportHandshake
	r.serve(t)
	address := strings.TrimPrefix(r.url, "http://")

	for range 2 {
		if conn, err := tls.Dial("tcp", address, pkitest.New(t, "another").Client(nil)); err == nil {
			conn.Close()
			t.Fatal("a client takes a certificate of an authority that it does not know")
		}
	}
	res, err := http.Get(r.url)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()

	want := map[secure.Cause]uint64{secure.Distrusted: 2, secure.PlainText: 1, secure.NotAccepted: 0}
	for end := time.Now().Add(10 * time.Second); !maps.Equal(guard.Refusals(), want); <-time.After(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("counted %v, want %v", guard.Refusals(), want)
		}
	}
	if lines := strings.Split(strings.TrimSpace(log.String()), "\n"); len(lines) != 1 || !strings.Contains(lines[0], "cause=certificate_distrusted") {
		t.Errorf("the log has %q", lines)
	}
}
