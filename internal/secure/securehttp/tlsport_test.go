package securehttp

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

// pipes is a listener whose connections are pipes.
type pipes struct {
	dialed chan net.Conn
	closed chan struct{}
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.dialed:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p pipes) Close() error   { close(p.closed); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

func (p pipes) dial() net.Conn {
	theirs, ours := net.Pipe()
	p.dialed <- ours
	return theirs
}

// serveMixed serves "ok" on pipes, in TLS and in plain text. It also returns the configuration of clients in TLS.
func serveMixed(t *testing.T) (*http.Server, pipes, *tls.Config) {
	t.Helper()
	authority := pkitest.New(t, "nodes")
	pair := authority.Issue("node.test")
	g, err := secure.Open(secure.Port{Name: "http", Cert: pair.Cert, Key: pair.Key, Mode: secure.AcceptTLS}, slog.New(slog.DiscardHandler), "http/1.1")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{ReadHeaderTimeout: 5 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "ok")
	})}
	Protect(s, g, nil)
	lis := pipes{make(chan net.Conn), make(chan struct{})}
	go func() {
		if err := Serve(s, g, lis); err != nil {
			t.Errorf("the server ended: %v", err)
		}
	}()
	config := authority.Client(nil)
	config.ServerName = "node.test"
	return s, lis, config
}

// ask sends a request on a connection, and fails the test if it is not answered.
func ask(t *testing.T, c net.Conn) {
	t.Helper()
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: node.test\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(answer.Body); err != nil || string(body) != "ok" {
		t.Errorf("got %q, %v", body, err)
	}
}

// A caller that sends nothing holds up no other, and is dropped after five seconds, as is one that begins and never ends.
func TestSilentCallersAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, lis, config := serveMixed(t)
		began := time.Now()
		for text, most := range map[string]time.Duration{"": 5 * time.Second, "G": 10 * time.Second, "\x16": 10 * time.Second} {
			c := lis.dial()
			defer c.Close()
			go func() {
				_, _ = io.WriteString(c, text)
				if _, err := io.Copy(io.Discard, c); err != nil {
					t.Errorf("%q: %v", text, err)
				}
				if waited := time.Since(began); waited < 5*time.Second || waited > most {
					t.Errorf("%q: dropped after %v, want %v at most", text, waited, most)
				}
			}()
		}
		for range 2 {
			plain := lis.dial()
			ask(t, plain)
			_ = plain.Close()
			encrypted := tls.Client(lis.dial(), config)
			ask(t, encrypted)
			_ = encrypted.Close()
		}
		if waited := time.Since(began); waited != 0 {
			t.Errorf("others waited for %v", waited)
		}
		synctest.Sleep(11 * time.Second)
		_ = s.Close()
	})
}

// A server that shuts down does not wait for callers that have said nothing.
func TestAShutdownDropsSilentCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, lis, _ := serveMixed(t)
		silent := lis.dial()
		synctest.Wait()
		began := time.Now()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := silent.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("the shutdown took %v", waited)
		}
	})
}

// Clients of HTTP/1.0, such as health checks, may name that protocol in the handshake, or none.
func TestHTTP10OverTLS(t *testing.T) {
	s, lis, config := serveMixed(t)
	defer s.Close()
	for _, protocols := range [][]string{nil, {"http/1.0"}} {
		config.NextProtos = protocols
		c := tls.Client(lis.dial(), config)
		if _, err := io.WriteString(c, "GET / HTTP/1.0\r\n\r\n"); err != nil {
			t.Fatalf("%q: %v", protocols, err)
		}
		if answer, err := io.ReadAll(c); err != nil || !bytes.HasPrefix(answer, []byte("HTTP/1.0 200 OK")) {
			t.Errorf("%q: got %q, %v", protocols, answer, err)
		}
		_ = c.Close()
	}
}
