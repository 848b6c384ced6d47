// Package httpbody lets an HTTP server respond to a request whose body it didn't read.
//
// Before net/http answers such a request over HTTP/1 it waits for the body, so that the next request on the connection
// can be read. A body that never comes, as from a gateway that passes on Content-Length alone, holds up the answer until
// the server's read timeout.
package httpbody

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// grace is how long an answer waits for the rest of a body, so that the connection can serve further requests. Who
	// sends a body usually sends it right behind the header.
	grace = 10 * time.Millisecond
	// maxDiscard is how many bytes are read for that, at most.
	maxDiscard = 256 << 10
)

// Handler returns a handler that answers as next does, but at most grace later than next wants to, whether the request's
// body has arrived or not. If the body is incomplete by then, the answer says "Connection: close" and the connection
// ends: nothing that comes after the header is read as a request. The server must accept its connections from Listen, so that a
// client that still sends can read the answer.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 1 || r.Body == nil || r.Body == http.NoBody {
			next.ServeHTTP(w, r) // HTTP/2 answers at once, as a body has a stream of its own
			return
		}
		answer := newAnswer(w, r)
		r = r.WithContext(r.Context()) // net/http looks at the body of its own request
		r.Body = answer.body
		defer answer.settle() // for handlers that write nothing
		next.ServeHTTP(answer, r)
	})
}

// Abandon has the connection closed behind an answer whose header is not written yet, since the request's body was not
// read to its end. A client that still sends can read the answer.
func Abandon(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 1 {
		w.Header().Set("Connection", "close")
		lingerAfter(r.Context())
	}
}

// trackedBody is a request's body that notes how far it was read.
type trackedBody struct {
	io.ReadCloser
	started, ended bool
}

func (b *trackedBody) Read(p []byte) (int, error) {
	b.started = true
	n, err := b.ReadCloser.Read(p)
	b.ended = b.ended || errors.Is(err, io.EOF)
	return n, err
}

// answer is a ResponseWriter that settles what becomes of the body before it writes the header.
type answer struct {
	http.ResponseWriter
	body      *trackedBody
	request   *http.Request
	continues bool // the client sends the body only when it is asked to
	settled   bool
}

func newAnswer(w http.ResponseWriter, r *http.Request) *answer {
	return &answer{
		ResponseWriter: w, request: r, body: &trackedBody{ReadCloser: r.Body},
		continues: strings.EqualFold(r.Header.Get("Expect"), "100-continue"),
	}
}

// Unwrap returns the server's own ResponseWriter, for http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

func (a *answer) WriteHeader(status int) {
	if status >= http.StatusOK {
		a.settle()
	}
	a.ResponseWriter.WriteHeader(status)
}

func (a *answer) Write(p []byte) (int, error) {
	a.settle()
	return a.ResponseWriter.Write(p)
}

// FlushError settles the body too, as flushing writes the header.
func (a *answer) FlushError() error {
	a.settle()
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// settle must run before the answer's header is written. It discards the rest of the request's body, and blocks up to grace for
// that. If the rest is late or above maxDiscard, or the client waits for 100 Continue, it has the connection closed after the
// answer. Further calls do nothing.
func (a *answer) settle() {
	if a.settled {
		return
	}
	a.settled = true
	if a.body.ended {
		return
	}
	conn := http.NewResponseController(a.ResponseWriter)
	asked := !a.continues || a.body.started // reading would ask a client for the body that waits to be asked
	if asked && a.request.ContentLength <= maxDiscard && a.discard(conn) {
		return
	}
	_ = conn.SetReadDeadline(time.Unix(1, 0)) // net/http waits for the rest no longer
	Abandon(a.ResponseWriter, a.request)
}

// discard reads the rest of the body, and reports whether it came within grace and the connection can go on. It drops what it
// reads, returns false for more than maxDiscard bytes, and clears the read deadline.
func (a *answer) discard(conn *http.ResponseController) bool {
	deadline := time.Now().Add(grace)
	if conn.SetReadDeadline(deadline) != nil {
		return false
	}
	_, err := io.CopyN(io.Discard, a.body, maxDiscard+1)
	_ = conn.SetReadDeadline(time.Time{})
	// Behind the body net/http watches the connection for its end, and takes a deadline that passes for one.
	return errors.Is(err, io.EOF) && time.Now().Before(deadline)
}
