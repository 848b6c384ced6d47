package reply

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client/admit/grpcreply"
)

// A response may be ready before the request's body has arrived: a refusal, or that of a handler which does not read
// the body. Left alone, net/http first waits for a short body, however slowly it arrives, and cuts off a client that
// sends a long one, which then never reads the response. Over HTTP/2 it resets the stream, and some clients lose the
// response or wait forever to send the rest. So this package sends a response of up to maxHeld bytes at once, and then
// discards the rest of the body within these bounds.
const (
	discardTime  = 10 * time.Second
	discardBytes = 64 << 20
	// discardGrace is how long the response waits for the end of the body. If that comes, the connection can serve
	// further requests.
	discardGrace = 10 * time.Millisecond
	// discardIdle is how long a client of HTTP/2 may send nothing. Many stop at a refusal, and wait for the end of its stream.
	discardIdle = 500 * time.Millisecond
	// shutdownDiscardTime is how long a client may go on sending once the server is shutting down.
	shutdownDiscardTime = time.Second
	// maxHeld is how many bytes of a response are held back: enough for a refusal that is a page of HTML.
	maxHeld = 64 << 10
)

// An upload is the body of a request. It notes how far the body was read. Its atomic fields may be used while another goroutine
// reads.
type upload struct {
	io.ReadCloser
	begun, ended atomic.Bool
	bytes        atomic.Int64 // read so far

	reading sync.Mutex // held during each Read: that of a proxy's transport may still be under way when Finish begins to read
}

// GuardUpload makes w hold back a short response while the request's body is still arriving. It wraps
// the request's Body, to see how far that is read. Call Finish when the response is written.
//
// Use it only for a response that you write yourself, because Finish takes the rest of the body away
// from other readers, and sends status 200 if nothing was written.
func (w *Writer) GuardUpload(shutdowns *Shutdowns) {
	w.implicit, w.shutdowns = http.StatusOK, shutdowns
	if r := w.request; r.ContentLength != 0 && r.Body != nil && r.Body != http.NoBody {
		w.upload = &upload{ReadCloser: r.Body}
		r.Body = w.upload
	}
}

// Read reads the body, and notes when its end is reached. It locks u.reading, so it also waits for a Read that is under way.
func (u *upload) Read(b []byte) (int, error) {
	u.reading.Lock()
	defer u.reading.Unlock()
	if u.ended.Load() {
		// net/http closes the body when the response begins. A proxy's transport that reads once
		// more would take that for a failure, and cut the response off.
		return 0, io.EOF
	}
	u.begun.Store(true)
	n, err := u.ReadCloser.Read(b)
	if u.bytes.Add(int64(n)); errors.Is(err, io.EOF) {
		u.ended.Store(true)
	}
	return n, err
}

// pending reports whether the end of the body was not read yet. For a nil upload it returns false.
func (u *upload) pending() bool { return u != nil && !u.ended.Load() }

// Shutdowns has a channel for each server that serves requests, which is closed when the server shuts down.
type Shutdowns struct{ servers sync.Map } // *http.Server to chan struct{}

// of returns a channel that is closed when Shutdown of r's server is called. It misses a Shutdown that began before the
// first call for that server. It returns nil if r was not read by an http.Server.
func (s *Shutdowns) of(r *http.Request) <-chan struct{} {
	server, ok := r.Context().Value(http.ServerContextKey).(*http.Server)
	if !ok {
		return nil
	}
	stopped := make(chan struct{})
	if known, ok := s.servers.LoadOrStore(server, stopped); ok {
		return known.(chan struct{}) //nolint:forcetypeassert // nothing else is stored
	}
	server.RegisterOnShutdown(sync.OnceFunc(func() { close(stopped) }))
	return stopped
}

// A heldResponse is the beginning of a response that was not sent yet. If nothing follows, its length is known.
type heldResponse struct {
	status int
	header http.Header // as it was when the status was written
	body   []byte
}

// release writes the status, headers and body that are held back to the server's writer, if there are any. It does not
// flush, and ignores errors. What is written later is no longer held back.
func (w *Writer) release() {
	held := w.held
	if held == nil {
		return
	}
	w.held = nil
	h := w.Header()
	trailers := maps.Clone(h) // and other headers that were set too late
	clear(h)
	maps.Copy(h, held.header)
	w.ResponseWriter.WriteHeader(held.status)
	if len(held.body) > 0 {
		_, _ = w.ResponseWriter.Write(held.body) // fails only if the client has gone
	}
	maps.Copy(h, trailers)
}

// Finish sends the rest of the response when the handler has returned. If the request's body is still arriving and
// the response was held back so far, Finish then discards the body, and blocks until the body has ended or a bound is reached,
// such as discardTime or discardBytes. So call Finish last, when the run has given up its slot. If the response was longer than
// maxHeld or was flushed, net/http deals with the rest of the body.
func (w *Writer) Finish() {
	if w.upload.pending() && !w.hijacked {
		w.begin()
	}
	conn := http.NewResponseController(w.ResponseWriter)
	if w.held == nil || !w.upload.pending() || conn.SetReadDeadline(time.Now().Add(discardTime)) != nil || conn.EnableFullDuplex() != nil {
		w.release()
		return
	}
	if ExpectsContinue(w.request) && !w.upload.begun.Load() { // reading would ask for a body that nobody needs
		w.finishWithoutContinue(conn)
		return
	}
	discarded := discard(w.upload)
	select {
	case <-discarded:
	case <-time.After(discardGrace):
	}
	w.held.setLength(w.request.Method)
	if !w.upload.pending() {
		_ = conn.SetReadDeadline(time.Time{})
		w.release()
		return
	}
	if w.request.ProtoMajor == 2 && grpcreply.HasStatus(w.held.header) {
		// A gRPC client may keep its side of a stream open until it has this response.
		_ = conn.SetReadDeadline(time.Now())
		<-discarded
		w.release()
		return
	}
	w.awaitDiscard(discarded, w.sendEarly(conn))
}

// ExpectsContinue reports whether the client sends r's body only when the server begins to read it.
// Over HTTP/2, net/http hides the Expect header, so the result is false.
func ExpectsContinue(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Expect"), "100-continue")
}

// finishWithoutContinue sends the held response to a client that is still waiting for 100 Continue.
//
// Some clients send the body anyway, and curl does so after a second. net/http doesn't let a handler
// read the body after such a response, and would break the upload before the client reads the response.
// So the body is discarded from the hijacked connection.
func (w *Writer) finishWithoutContinue(conn *http.ResponseController) {
	held := w.held
	hasLength := held.setLength(w.request.Method)
	shutdown := w.sendEarly(conn)
	if !hasLength || w.Header().Get("Content-Encoding") != held.header.Get("Content-Encoding") {
		return // net/http or a compressing middleware still has to end the response
	}
	// Some wrappers, such as Gin's, don't allow a hijack once a response is written.
	raw, _, err := http.NewResponseController(innermost(w.ResponseWriter)).Hijack()
	if err != nil {
		return
	}
	defer raw.Close()
	if half, ok := raw.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = raw.SetReadDeadline(time.Now().Add(discardTime))
	w.awaitDiscard(discard(raw), shutdown)
}

// sendEarly sends the held response before the end of the request's body. It returns a channel that is
// closed when the server shuts down, or nil.
func (w *Writer) sendEarly(conn *http.ResponseController) (shutdown <-chan struct{}) {
	if w.request.ProtoMajor == 1 {
		w.held.header.Set("Connection", "close") // the rest of the body must never be taken for the next request
	}
	shutdown = w.shutdowns.of(w.request)
	w.release()
	_ = conn.Flush()
	return shutdown
}

// discard reads up to discardBytes of r in the background, and then closes the returned channel.
func discard(r io.Reader) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.CopyN(io.Discard, r, discardBytes)
	}()
	return done
}

// innermost returns the server's own writer, which w wraps.
func innermost(w http.ResponseWriter) http.ResponseWriter {
	for {
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			return w
		}
		w = wrapper.Unwrap()
	}
}

// awaitDiscard blocks until discarded is closed. The caller must have started a goroutine that reads the request's body and
// then closes discarded, and must have set a read deadline. awaitDiscard ends that reading shutdownDiscardTime after
// shutdown is closed, and when a client of HTTP/2 has sent nothing for discardIdle. shutdown may be nil.
func (w *Writer) awaitDiscard(discarded, shutdown <-chan struct{}) {
	conn := http.NewResponseController(w.ResponseWriter)
	var idle <-chan time.Time
	if w.request.ProtoMajor != 1 {
		idle = time.Tick(discardIdle)
	}
	for {
		before := w.upload.bytes.Load()
		select {
		case <-discarded:
			return
		case <-shutdown:
			shutdown = nil
			_ = conn.SetReadDeadline(time.Now().Add(shutdownDiscardTime))
		case <-idle:
			if w.upload.bytes.Load() == before {
				_ = conn.SetReadDeadline(time.Now())
			}
		}
	}
}

// setLength sets Content-Length, unless the response to this method has no body or the handler has chosen
// another framing. Call it only if nothing is added to the response. It reports whether the client can
// tell where the response ends without a final chunk.
func (a *heldResponse) setLength(method string) bool {
	if method == http.MethodHead || a.status == http.StatusNoContent || a.status == http.StatusNotModified {
		return true
	}
	if a.header.Get("Transfer-Encoding") != "" || a.header.Get("Trailer") != "" {
		return false
	}
	if a.header.Get("Content-Length") == "" {
		a.header.Set("Content-Length", strconv.Itoa(len(a.body)))
	}
	return true
}
