package httpbody_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/overten/sluice/internal/web/httpbody"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// connect returns a connection to a server whose path /read reads the body and whose other paths do not. All of it runs on
// the test's own clock.
func connect(t *testing.T) net.Conn {
	t.Helper()
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/read" {
			b, err := io.ReadAll(r.Body)
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			_, _ = w.Write(b)
			return
		}
		if r.URL.Path != "/silent" {
			_, _ = io.WriteString(w, "answered")
		}
	})
	ours, theirs := net.Pipe()
	server := &http.Server{Handler: httpbody.Handler(handler), ReadTimeout: 10 * time.Second, IdleTimeout: time.Hour, ErrorLog: log.New(io.Discard, "", 0)}
	lis := &one{conn: theirs, closed: make(chan struct{})}
	served := make(chan error, 1)
	go func() { served <- server.Serve(httpbody.Listen(lis)) }()
	t.Cleanup(func() {
		_ = ours.Close()
		_ = server.Close()
		if err := <-served; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return ours
}

// one is a listener that accepts one connection.
type one struct {
	once   sync.Once
	conn   net.Conn
	closed chan struct{}
}

func (l *one) Accept() (conn net.Conn, err error) {
	l.once.Do(func() { conn = l.conn })
	if conn != nil {
		return conn, nil
	}
	<-l.closed
	return nil, net.ErrClosed
}

func (l *one) Close() error {
	close(l.closed)
	return nil
}

func (l *one) Addr() net.Addr { return l.conn.LocalAddr() }

// exchange sends text and returns the answer, and how long it took.
func exchange(t *testing.T, conn net.Conn, answers *bufio.Reader, text string) (resp *http.Response, body string, took time.Duration) {
	t.Helper()
	begun := time.Now()
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(answers, nil)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Errorf("%q: %v", text, err)
	}
	return resp, string(b), time.Since(begun)
}

// An answer waited for a body that never came until the server's read timeout.
func TestAnswersWithoutTheBody(t *testing.T) {
	for _, request := range []string{
		"GET / HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\n\r\n",
		"GET /silent HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\n\r\n",
		"POST / HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\n\r\npart",
		"POST / HTTP/1.1\r\nHost: n\r\nContent-Length: 10000000\r\n\r\npart",
		"POST / HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n",
		"POST / HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npart\r\n",
		"POST / HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n",
		"POST / HTTP/1.0\r\nContent-Length: 5\r\n\r\n",
		"POST / HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 5\r\n\r\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			conn := connect(t)
			answers := bufio.NewReader(conn)
			resp, _, took := exchange(t, conn, answers, request)
			if resp.StatusCode != 200 || took > 10*time.Millisecond || !resp.Close {
				t.Errorf("%q: %s after %v, closing: %v", request, resp.Status, took, resp.Close)
			}
			begun := time.Now()
			go func() { _, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: n\r\n\r\n") }() // is no request: it may be the body
			if rest, err := io.ReadAll(answers); err != nil || len(rest) > 0 || time.Since(begun) > time.Second {
				t.Errorf("%q: after the answer came %q, %v, and the end after %v", request, rest, err, time.Since(begun))
			}
		})
	}
}

// A body that is there, or was read, leaves a connection that serves further requests.
func TestKeepsTheConnectionAfterAWholeBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := connect(t)
		answers := bufio.NewReader(conn)
		for _, c := range []struct{ request, want string }{
			{"POST / HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\n\r\nwhole", "answered"},
			{"POST / HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nwhole\r\n0\r\n\r\n", "answered"},
			{"POST /read HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\n\r\nwhole", "whole"},
			{"GET / HTTP/1.1\r\nHost: n\r\n\r\n", "answered"},
			{"POST / HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 5\r\n\r\nwhole", "answered"},
		} {
			resp, body, _ := exchange(t, conn, answers, c.request)
			if body != c.want || resp.Close {
				t.Errorf("%q: %q, closing: %v", c.request, body, resp.Close)
			}
			<-time.After(time.Minute) // no deadline is left behind
		}
	})
}

// A handler that reads the body gets it, however late it comes, and a client that asks is told to send it.
func TestHandlersReadTheBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := connect(t)
		answers := bufio.NewReader(conn)
		if _, err := io.WriteString(conn, "POST /read HTTP/1.1\r\nHost: n\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		if line, err := answers.ReadString('\n'); err != nil || !strings.Contains(line, "100 Continue") {
			t.Fatalf("%q, %v", line, err)
		}
		if _, err := answers.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		<-time.After(5 * time.Second)
		if _, body, _ := exchange(t, conn, answers, "later"); body != "later" {
			t.Errorf("got %q", body)
		}
	})
}

// A client that sends all of a long body before it reads gets its answer.
func TestClientsThatStillSendCanReadTheAnswer(t *testing.T) {
	server := httptest.NewUnstartedServer(httpbody.Handler(http.NotFoundHandler()))
	server.Listener = httpbody.Listen(server.Listener)
	server.Start()
	defer server.Close()
	for range 5 {
		conn, err := net.Dial("tcp", server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		const length = 20 << 20
		_, err = fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n", length)
		if err == nil {
			_, err = conn.Write(make([]byte, length))
		}
		if err != nil {
			t.Fatalf("the upload: %v", err)
		}
		if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != 404 {
			t.Errorf("the answer: %v, %v", resp, err)
		} else {
			_ = resp.Body.Close()
		}
		_ = conn.Close()
	}
}

// Over HTTP/2 a body that does not come holds up neither its answer nor other requests.
func TestHTTP2AnswersWithoutTheBody(t *testing.T) {
	server := httptest.NewUnstartedServer(httpbody.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "answered")
	})))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	body, never := io.Pipe()
	defer never.Close()
	for _, body := range []io.Reader{body, http.NoBody} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, body)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := server.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.ProtoMajor != 2 || string(b) != "answered" || err != nil {
			t.Errorf("%s: %q, %v", resp.Proto, b, err)
		}
	}
}
