package httplimit_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

// deniedClient returns a client of a limiter that denies all requests of these tests.
func deniedClient(t *testing.T) *client.Client {
	t.Helper()
	l := clienttest.New(t)
	l.Deny(apiKey, time.Second)
	return l.Client()
}

// answerers returns middlewares that reject a request without reading its body, with the response of each.
func answerers(t *testing.T) map[string]struct {
	handler http.Handler
	status  int
	body    string
} {
	allowed, denied := clienttest.New(t).Client(), deniedClient(t)
	plain := config()
	plain.Run = nil
	own := plain
	own.Refuse = func(w http.ResponseWriter, _ *http.Request, _ contract.Error) { io.WriteString(w, "wait") }
	page, ownPage := strings.Repeat("wait", 10_000), plain
	ownPage.Refuse = func(w http.ResponseWriter, _ *http.Request, _ contract.Error) { io.WriteString(w, page) }
	noKey := plain
	noKey.Key = func(*http.Request) (string, string, error) { return "", "", errors.New("no key") }
	return map[string]struct {
		handler http.Handler
		status  int
		body    string
	}{
		"denied":      {limited(t, denied, plain, nil), 429, string(contract.Error{Code: contract.RateLimitExceeded}.Body().Encode())},
		"own refusal": {limited(t, denied, own, nil), 429, "wait"},
		"own page":    {limited(t, denied, ownPage, nil), 429, page},
		"no key":      {limited(t, denied, noKey, nil), 401, string(contract.Error{Code: contract.InvalidAPIKey}.Body().Encode())},
		"nested":      {limited(t, allowed, plain, limited(t, denied, own, nil).ServeHTTP), 429, "wait"},
	}
}

func send(t *testing.T, url, text string) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(testwait.Deadline))
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatalf("the upload: %v", err)
	}
	return conn, bufio.NewReader(conn)
}

func readAnswer(t *testing.T, in *bufio.Reader, status int, body string) *http.Response {
	t.Helper()
	res, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if b, err := io.ReadAll(res.Body); res.StatusCode != status || string(b) != body || err != nil {
		t.Errorf("answered %d %q, %v; want %d %q", res.StatusCode, b, err, status, body)
	}
	return res
}

// A client that reads only after it has sent everything gets the response, and no part of its body is taken for a
// request.
func TestAnswerBehindAnUpload(t *testing.T) {
	upload := string(bytes.Repeat([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"), 400_000))
	for name, test := range answerers(t) {
		srv := httptest.NewServer(test.handler)
		defer srv.Close()
		for _, framing := range []string{
			fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(upload), upload),
			fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(upload), upload),
			fmt.Sprintf("Expect: 100-continue\r\nContent-Length: %d\r\n\r\n%s", len(upload), upload),
		} {
			t.Run(name+" "+framing[:20], func(t *testing.T) {
				_, in := send(t, srv.URL, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: sk_live_1\r\n"+framing)
				if res := readAnswer(t, in, test.status, test.body); !res.Close {
					return // all of the upload came at once
				}
				if rest, err := io.ReadAll(in); len(rest) > 0 || err != nil {
					t.Errorf("behind the answer: %q, %v", rest, err)
				}
			})
		}
	}
}

// The response does not wait for a body that arrives slowly or never, and no client is asked to send a body that nobody
// reads.
func TestAnswerBeforeAnUpload(t *testing.T) {
	for name, test := range answerers(t) {
		srv := httptest.NewServer(test.handler)
		defer srv.Close()
		for _, framing := range []string{
			"Content-Length: 100\r\n\r\npart", "Transfer-Encoding: chunked\r\n\r\n4\r\npart\r\n", "Expect: 100-continue\r\nContent-Length: 100\r\n\r\n",
		} {
			t.Run(name+" "+framing[:20], func(t *testing.T) {
				_, in := send(t, srv.URL, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: sk_live_1\r\n"+framing)
				if res := readAnswer(t, in, test.status, test.body); !res.Close {
					t.Error("the connection is to be used again")
				}
			})
		}
	}
}

// After a short body the connection serves the next request. The bubble's clock stands still, so a busy machine cannot use up
// the time for which a response waits for the body.
func TestShortUploadKeepsTheConnection(t *testing.T) {
	const request = "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: sk_live_1\r\nContent-Length: 5\r\n\r\nshort"
	synctest.Test(t, func(t *testing.T) {
		for name, test := range answerers(t) {
			_, conn := serveInMemory(t, test.handler)
			in := bufio.NewReader(conn)
			for range 3 {
				io.WriteString(conn, request)
				if readAnswer(t, in, test.status, test.body).Close {
					t.Fatalf("%s: the connection is closed", name)
				}
			}
		}
	})
}

// Over HTTP/2 a client may send all of a body that nobody reads. One that stops sending gets the end of the response too.
func TestAnswerBeforeAnUploadOverHTTP2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		lis, err := network.Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		cfg := config()
		cfg.Refuse = func(w http.ResponseWriter, _ *http.Request, _ contract.Error) { io.WriteString(w, "early") }
		handler := limited(t, deniedClient(t), cfg, nil)
		srv := &httptest.Server{Listener: lis, Config: &http.Server{Handler: handler, ReadHeaderTimeout: testwait.Deadline}}
		srv.EnableHTTP2 = true
		srv.StartTLS()
		defer srv.Close()
		srv.Client().Transport.(*http.Transport).DialContext = network.DialContext
		for _, ends := range []bool{true, false} {
			body, upload := io.Pipe()
			sent := make(chan error, 1)
			go func() {
				_, err := upload.Write(make([]byte, 5<<20))
				if sent <- err; ends {
					upload.Close()
				}
			}()
			req, _ := http.NewRequestWithContext(t.Context(), "PUT", srv.URL, body)
			req.Header.Set("Authorization", apiKey)
			res, err := srv.Client().Do(req)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(res.Body)
			res.Body.Close()
			upload.Close()
			if sendErr := <-sent; string(b) != "early" || err != nil || sendErr != nil {
				t.Errorf("the upload ends: %v: answered %q, %v; the upload: %v", ends, b, err, sendErr)
			}
		}
	})
}

// serveInMemory serves handler until the test ends, and returns the server and a connection to it.
func serveInMemory(t *testing.T, handler http.Handler) (*http.Server, net.Conn) {
	t.Helper()
	network := new(memnet.Network)
	lis, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := network.Dial(t.Context(), lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: handler, ReadHeaderTimeout: testwait.Deadline}
	served := make(chan error, 1)
	go func() { served <- srv.Serve(lis) }()
	t.Cleanup(func() {
		conn.Close()
		_ = srv.Shutdown(context.Background())
		<-served
	})
	return srv, conn
}

// A client that was refused and stops sending keeps its connection for 10 s, and delays a shutdown by 1 s at most.
func TestStalledUploadIsGivenUp(t *testing.T) {
	for _, shutdown := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			srv, ours := serveInMemory(t, limited(t, deniedClient(t), config(), nil))
			begun := time.Now()
			io.WriteString(ours, "PUT / HTTP/1.1\r\nHost: x\r\nAuthorization: sk_live_1\r\nContent-Length: 100\r\n\r\npart")
			in := bufio.NewReader(ours)
			if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != 429 || time.Since(begun) > 100*time.Millisecond {
				t.Fatalf("%v, %v after %v", res, err, time.Since(begun))
			} else {
				io.Copy(io.Discard, res.Body)
				res.Body.Close()
			}
			want := 10 * time.Second
			if shutdown {
				want = time.Second
				go func() { _ = srv.Shutdown(t.Context()) }()
			}
			if rest, err := io.ReadAll(in); len(rest) > 0 || err != nil || time.Since(begun).Round(time.Second) != want {
				t.Errorf("behind the answer: %q, %v after %v, want the end after %v", rest, err, time.Since(begun), want)
			}
		})
	}
}

// The handler's writer has the interfaces that the server's writer has, and no others, in runs and other requests.
func TestWriterKeepsItsAbilities(t *testing.T) {
	type abilities struct{ flush, hijack, push, closeNotify, readFrom bool }
	for _, method := range []string{"GET", "POST"} {
		for _, http2 := range []bool{false, true} {
			var got abilities
			srv := httptest.NewUnstartedServer(limited(t, clienttest.New(t).Client(), config(), func(w http.ResponseWriter, _ *http.Request) {
				_, got.flush = w.(http.Flusher)
				_, got.hijack = w.(http.Hijacker)
				_, got.push = w.(http.Pusher)
				_, got.closeNotify = w.(interface{ CloseNotify() <-chan bool })
				_, got.readFrom = w.(io.ReaderFrom)
				if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(testwait.Deadline)); err != nil {
					t.Error(err)
				}
			}))
			srv.EnableHTTP2 = http2
			srv.StartTLS()
			defer srv.Close()
			req, err := http.NewRequestWithContext(t.Context(), method, srv.URL, nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", "sk_live_1")
			res, err := srv.Client().Do(req)
			if err != nil {
				t.Fatal(err)
			}
			res.Body.Close()
			if want := (abilities{flush: true, hijack: !http2, push: http2, closeNotify: true, readFrom: true}); got != want {
				t.Errorf("%s, %s: %+v, want %+v", method, res.Proto, got, want)
			}
		}
	}
}

// A gzipWriter is the writer of a middleware that compresses responses.
type gzipWriter struct {
	http.ResponseWriter
	gzip *gzip.Writer
}

func (w gzipWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
func (w gzipWriter) Write(b []byte) (int, error) { return w.gzip.Write(b) }

func (w gzipWriter) WriteHeader(status int) {
	w.Header().Del("Content-Length")
	w.Header().Set("Content-Encoding", "gzip")
	w.ResponseWriter.WriteHeader(status)
}

// An outer middleware can still end the response to a client that waits for 100 Continue.
func TestCompressedRejectionIsComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		denied := answerers(t)["denied"]
		_, conn := serveInMemory(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			compressed := gzipWriter{w, gzip.NewWriter(w)}
			defer compressed.gzip.Close()
			denied.handler.ServeHTTP(compressed, r)
		}))
		io.WriteString(conn, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: sk_live_1\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n")
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := gzip.NewReader(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		if body, err := io.ReadAll(text); res.StatusCode != denied.status || string(body) != denied.body || err != nil {
			t.Errorf("got %d %q, %v", res.StatusCode, body, err)
		}
	})
}
