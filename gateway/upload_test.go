package gateway_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/limiter/contract"
)

// The upstream gets the whole upload, also the part that the client sends after the response has begun.
func TestUploadGoesOnAfterTheAnswerHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := make(chan string, 1)
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			rc := http.NewResponseController(w)
			rc.EnableFullDuplex()
			first := make([]byte, 4)
			io.ReadFull(r.Body, first)
			io.WriteString(w, "begun")
			rc.Flush()
			n, err := io.Copy(io.Discard, r.Body)
			got <- fmt.Sprintf("%s and %d, %v", first, n, err)
			io.WriteString(w, " and done")
		}})
		part := strings.Repeat("x", 1000)
		for framing, send := range map[string][3]string{
			"Transfer-Encoding: chunked": {"4\r\nhalf\r\n", "3e8\r\n" + part + "\r\n", "0\r\n\r\n"},
			"Content-Length: 100004":     {"half", part, ""},
		} {
			conn := r.dial(t)
			fmt.Fprintf(conn, "POST /upload HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n%s", pro, framing, send[0])
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatalf("%s: %v", framing, err)
			}
			begun := make([]byte, 5)
			io.ReadFull(res.Body, begun)
			for range 100 {
				io.WriteString(conn, send[1])
			}
			io.WriteString(conn, send[2])
			rest, err := io.ReadAll(res.Body)
			res.Body.Close()
			if answer := string(begun) + string(rest); answer != "begun and done" || err != nil {
				t.Errorf("%s: answer is %q, %v", framing, answer, err)
			}
			if s := <-got; s != "half and 100000, <nil>" {
				t.Errorf("%s: the upstream got %s", framing, s)
			}
		}
	})
}

// After an upload that was read to its end the connection serves the next request.
func TestConnectionServesTheNextUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) { io.Copy(w, r.Body) }})
		conn := r.dial(t)
		in := bufio.NewReader(conn)
		for _, upload := range []string{"Transfer-Encoding: chunked\r\n\r\n4\r\nsent\r\n0\r\n\r\n", "Content-Length: 4\r\n\r\nsent", "Content-Length: 0\r\n\r\n"} {
			fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n%s", free, upload)
			res, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(res.Body)
			res.Body.Close()
			if err != nil || res.Close || res.StatusCode != 200 {
				t.Errorf("status %d, %q, %v; closes: %v", res.StatusCode, b, err, res.Close)
			}
		}
	})
}

// Neither the response nor the end of its connection waits for the rest of an upload.
func TestAnswerBeforeTheUpload(t *testing.T) {
	const sized, chunked = "Content-Length: 5\r\n\r\nearly", "Transfer-Encoding: chunked\r\n\r\n5\r\nearly\r\n0\r\n\r\n"
	tests := []struct {
		name, framing, begun, answer string
	}{
		{"answered at once", "Content-Length: 1000", "half", sized},
		{"chunks, answered at once", "Transfer-Encoding: chunked", "4\r\nhalf\r\n", sized},
		{"chunks, answered in chunks", "Transfer-Encoding: chunked", "4\r\nhalf\r\n", chunked},
	}
	for _, test := range tests {
		runInBubble(t, test.name, func(t *testing.T) {
			r := newRig(t, setup{raw: "HTTP/1.1 200 OK\r\n" + test.answer})
			conn, start := r.dial(t), time.Now()
			fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n%s", free, test.framing, test.begun)
			in := bufio.NewReader(conn)
			res, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			if b, err := io.ReadAll(res.Body); string(b) != "early" || err != nil {
				t.Errorf("answer is %q, %v", b, err)
			}
			res.Body.Close()
			if n := r.inUse(t, free); n != 0 {
				t.Errorf("%d runs in use", n)
			}
			if _, err := in.ReadByte(); err != io.EOF {
				t.Errorf("behind the answer: %v, want the connection's end", err)
			}
			wantElapsed(t, start, 50*time.Millisecond) // how long http.Transport waits to see if it can reuse the connection
		})
	}
}

// The answer of an upstream that closes the connection without reading the upload reaches the client.
func TestAnswerOfAnUpstreamThatClosesBeforeTheUpload(t *testing.T) {
	shorttest.Skip(t)
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			l, certificate := listen(t, loopback{}), serverCertificate(t)
			if scheme == "https" {
				l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{certificate}})
			}
			go func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					_, _ = http.ReadRequest(bufio.NewReader(conn))
					_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\nearly")
					_ = conn.Close() // as there is something unread, this resets the connection
				}
			}()
			r := newRig(t, setup{network: loopback{}, at: scheme + "://" + l.Addr().String()})
			r.gateway.TrustUpstream(certificate.Leaf)
			upload := make([]byte, 2<<20)
			for i := range 100 { // the write fails before the answer was read in some of them
				if res := r.request(t, "POST", "/files", enterprise, bytes.NewReader(upload)); res.status != 200 || string(res.body) != "early" {
					t.Fatalf("upload %d: status %d, %q, %v", i, res.status, res.body, res.err)
				}
			}
		})
	}
}

// A body without a length ends with the connection, so a reset makes it look incomplete.
func TestErrorKeepsItsStatusIfTheUpstreamResetsTheConnection(t *testing.T) {
	l := listen(t, loopback{})
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = http.ReadRequest(bufio.NewReader(conn))
			_, _ = io.WriteString(conn, "HTTP/1.0 413 Too Large\r\n\r\ntoo big")
			_ = conn.Close() // as there is something unread, this resets the connection
		}
	}()
	r := newRig(t, setup{network: loopback{}, at: "http://" + l.Addr().String()})
	upload := make([]byte, 2<<20)
	for range 50 { // in some of them, a write gets the reset instead
		r.request(t, "POST", "/files", enterprise, bytes.NewReader(upload)).wantError(t, contract.PayloadTooLarge)
	}
}

// A lateUpload is a client's connection whose upload ends just when the gateway stops reading it.
type lateUpload struct {
	*httptest.ResponseRecorder
	stop    func()
	stopped chan struct{}
}

func (c lateUpload) SetReadDeadline(time.Time) error {
	c.stop()
	return nil
}

func (c lateUpload) Read([]byte) (int, error) {
	<-c.stopped
	return 0, io.EOF
}

// After a read deadline net/http cancels each further request of the connection, so the client must not send one.
func TestConnectionIsClosedIfTheUploadEndsAsItIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{unserved: true, raw: "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nearly"})
		stopped := make(chan struct{})
		conn := lateUpload{httptest.NewRecorder(), sync.OnceFunc(func() { close(stopped) }), stopped}
		req := httptest.NewRequestWithContext(t.Context(), "POST", "/files", conn)
		req.Header.Set("Authorization", "Bearer "+enterprise)
		r.gateway.ServeHTTP(conn, req)
		if res := conn.Result(); conn.Body.String() != "early" || res.Header.Get("Connection") != "close" {
			t.Errorf("the answer is %q with Connection %q, want early with close", conn.Body, res.Header.Get("Connection"))
		}
	})
}

// If a response breaks off, the client notices, even if it has stopped sending its upload.
func TestBrokenAnswerBeforeTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{raw: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nearly\r\nnonsense\r\n"})
		conn := r.dial(t)
		fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 1000\r\n\r\nhalf", free)
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if b, err := io.ReadAll(res.Body); string(b) != "early" || err != io.ErrUnexpectedEOF {
			t.Errorf("answer is %q, %v; want one that breaks off", b, err)
		}
	})
}

// After a broken upload the gateway takes nothing on the connection for a request, as it may belong to the upload.
func TestNoRequestBehindABrokenUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if r.URL.Path == "/smuggled" {
				t.Error("it was served")
			}
		}})
		conn := r.dial(t)
		fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nTransfer-Encoding: chunked\r\n\r\nnonsense\r\n"+
			"GET /smuggled HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %[1]s\r\n\r\n", free)
		b, _ := io.ReadAll(conn)
		if n := strings.Count(string(b), "HTTP/1.1 "); n != 1 || !strings.HasPrefix(string(b), "HTTP/1.1 400") {
			t.Errorf("%d answers: %q", n, b)
		}
		if got := r.left(t, free); got != 9 {
			t.Errorf("%d units left, want 9", got)
		}
	})
}

// A client that reads only after it has sent its whole upload gets the refusal. No part of the upload is taken for a
// request.
func TestRefusedUploadCanBeRead(t *testing.T) {
	r := newRig(t, setup{network: loopback{}, upstream: func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/smuggled" {
			t.Error("a part of an upload was served")
		}
		if r.URL.Path != "/missing" {
			io.Copy(io.Discard, r.Body)
		}
		http.NotFound(w, r)
	}})
	upload := bytes.Repeat([]byte("GET /smuggled HTTP/1.1\r\nHost: x\r\n\r\n"), 100_000)
	chunked := fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(upload), upload)
	for _, test := range []struct {
		name, head, key string
		status          int
	}{
		{"no key", "POST /files HTTP/1.1\r\nHost: x", "none", 401},
		{"an old client", "POST /files HTTP/1.0", "none", 401},
		{"suspended", "POST /files HTTP/1.1\r\nHost: x", suspended, 403},
		{"too large", "POST /files HTTP/1.1\r\nHost: x", free, 413},
		{"too large, and impatient", "POST /files HTTP/1.1\r\nHost: x\r\nExpect: 100-continue", free, 413},
		{"answered early by the upstream", "POST /missing HTTP/1.1\r\nHost: x", enterprise, 404},
		{"no HTTP", "POST /files HTTP/9.9\r\nHost: x", free, 400},
		{"ambiguous", "POST /files HTTP/1.1\r\nHost: x\r\nHost: y", free, 400},
	} {
		for framing, body := range map[string]string{
			fmt.Sprint("Content-Length: ", len(upload)): string(upload), "Transfer-Encoding: chunked": chunked,
		} {
			if framing[0] == 'T' && strings.HasSuffix(test.head, "1.0") {
				continue // HTTP/1.0 has no chunks
			}
			t.Run(test.name+" "+framing, func(t *testing.T) {
				conn := r.dial(t)
				if _, err := fmt.Fprintf(conn, "%s\r\nAuthorization: Bearer %s\r\n%s\r\n\r\n%s", test.head, test.key, framing, body); err != nil {
					t.Fatalf("the upload: %v", err)
				}
				in := bufio.NewReader(conn)
				res, err := http.ReadResponse(in, nil)
				for err == nil && res.StatusCode == http.StatusContinue && strings.Contains(test.head, "Expect") {
					res, err = http.ReadResponse(in, nil)
				}
				if err != nil {
					t.Fatal(err)
				}
				if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode != test.status {
					t.Errorf("answered %d, %v; want %d", res.StatusCode, err, test.status)
				}
				res.Body.Close()
				if !res.Close {
					return
				}
				if rest, err := io.ReadAll(in); err != nil || len(rest) > 0 {
					t.Errorf("behind the answer: %q, %v", rest, err)
				}
			})
		}
	}
}

// A client that reads only after its upload also gets the longest refusal that a configuration may have.
func TestLongRefusalBehindAnUpload(t *testing.T) {
	page := strings.Repeat("x", 64<<10)
	r := newRig(t, setup{network: loopback{}, config: func(c *config.Config) {
		c.Responses = refusals(t, "{invalid_api_key: {body: "+page+"}}")
	}})
	conn := r.dial(t)
	if _, err := fmt.Fprintf(conn, "POST /files HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", 20<<20, make([]byte, 20<<20)); err != nil {
		t.Fatalf("the upload: %v", err)
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if b, err := io.ReadAll(res.Body); res.StatusCode != 401 || string(b) != page || err != nil {
		t.Errorf("status %d, %d bytes, %v", res.StatusCode, len(b), err)
	}
}

// A short upload that is refused leaves its connection to the next request, also when no upstream takes it.
// The bubble's clock stands still, so a busy machine cannot use up the time for which a response waits for the body.
func TestRefusedShortUploadKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{at: nowhere})
		conn := r.dial(t)
		in := bufio.NewReader(conn)
		for _, request := range []struct {
			key    string
			status int
		}{{"none", 401}, {pro, 502}, {suspended, 403}, {pro, 502}} {
			fmt.Fprintf(conn, "POST /files HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 5\r\n\r\nshort", request.key)
			res, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode != request.status || res.Close {
				t.Errorf("%d, %v, closes: %v; want %d", res.StatusCode, err, res.Close, request.status)
			}
			res.Body.Close()
		}
	})
}
