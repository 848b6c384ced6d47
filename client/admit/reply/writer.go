// Package reply wraps the http.ResponseWriter of a rate-limited request. It keeps the contract's
// headers in the response, and gets an early response to a client that is still uploading.
package reply

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"

	"github.com/overten/sluice/limiter/contract"
)

// The contract's headers as an http.Header has them.
const (
	limitField     = "X-Ratelimit-Limit"
	remainingField = "X-Ratelimit-Remaining"
	resetField     = "X-Ratelimit-Reset"
)

// A field is a header, by its name in an http.Header, and its single value in the slice that the header had.
type field struct {
	name   string
	values *[1]string
}

// A Writer is the http.ResponseWriter of a request's handler. It makes sure that the final response has each header
// of the contract once: a handler may remove them, as httputil.ReverseProxy does after an informational response, or
// add those of its upstream. Otherwise it passes every call on as it is, unless GuardUpload was called.
type Writer struct {
	http.ResponseWriter
	required []field // the contract's headers with their values
	implicit int     // status of a response that begins without one; 0: the wrapped writer chooses it
	status   int     // 0 until the final response has begun
	informed bool    // an informational response was sent before it
	hijacked bool    // the handler has taken the connection over
	written  int64   // bytes of the body that the handler has passed to this writer

	upload    *upload       // nil: the request has no body to wait for
	held      *heldResponse // nil: nothing is held back
	shutdowns *Shutdowns

	request  *http.Request
	cors     corsHeaders
	privacy  privacy
	reviewer Reviewer
}

// A Reviewer may change the headers when the final response is about to begin, before they are restored.
// It can be called more than once.
type Reviewer interface{ ReviewHeaders(status int) }

// ReviewWith sets the writer's Reviewer.
func (w *Writer) ReviewWith(r Reviewer) { w.reviewer = r }

// NewWriter returns the writer for the response to r.
func NewWriter(w http.ResponseWriter, r *http.Request) *Writer {
	return &Writer{ResponseWriter: w, request: r}
}

// Status returns the status of the final response, or 0 if that has not begun.
func (w *Writer) Status() int { return w.status }

// Hijacked reports whether the handler has taken the connection over.
func (w *Writer) Hijacked() bool { return w.hijacked }

// EndsEarly reports whether the handler has begun a body, but written less than its Content-Length.
func (w *Writer) EndsEarly() bool {
	length, _ := strconv.ParseInt(w.Header().Get("Content-Length"), 10, 64) // 0 without the header
	return w.written > 0 && w.written < length
}

// SetImplicitStatus sets the status for a response that begins without one, in place of 200.
func (w *Writer) SetImplicitStatus(status int) { w.implicit = status }

// KeepHeaders remembers the present values of the three rate-limit headers, of the request id, and of the headers named in
// meterHeaders: RestoreHeaders brings them back. meterHeaders is what admit.Limits.Set returned, or nil. Headers that are not set are
// skipped, and those of earlier calls stay remembered. An outer middleware remembers them too, or it would bring back its
// own.
func (w *Writer) KeepHeaders(meterHeaders []string) {
	h, contractFields := w.Header(), [...]string{limitField, remainingField, resetField, contract.HeaderRequestID}
	w.required = slices.Grow(w.required, len(contractFields)+len(meterHeaders))
	for _, names := range [...][]string{contractFields[:], meterHeaders} {
		for _, name := range names {
			if values := h[name]; len(values) > 0 {
				w.required = slices.DeleteFunc(w.required, func(f field) bool { return f.name == name })
				w.required = append(w.required, field{name, (*[1]string)(values)})
			}
		}
	}
	if outer, ok := find[interface{ KeepHeaders([]string) }](w.ResponseWriter); ok {
		outer.KeepHeaders(meterHeaders)
	}
}

// ForgetHeaders undoes KeepHeaders for some headers, in this writer only.
func (w *Writer) ForgetHeaders(names ...string) {
	w.required = slices.DeleteFunc(w.required, func(f field) bool { return slices.Contains(names, f.name) })
}

// RestoreHeaders sets the contract's headers that are missing or there more than once. It does nothing once the final
// response has begun. A single value that the handler has set stays, unless an informational response was sent: then a
// proxy has replaced all headers by those of its upstream.
func (w *Writer) RestoreHeaders() {
	if w.status != 0 {
		return
	}
	h := w.Header()
	for _, f := range w.required {
		if w.informed || len(h[f.name]) != 1 {
			h[f.name] = f.values[:]
		}
	}
	w.completeCORS(h)
}

// Unwrap returns the server's writer, for http.ResponseController.
func (w *Writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader sends an informational status (1xx, except 101) at once. The first other status begins the final response,
// with the contract's headers restored. If a guarded upload is not read to its end, that response is held back until a
// flush, more than maxHeld bytes, or Finish; 101 never is. A further final status sends what is held back, and goes on to
// the server's writer.
func (w *Writer) WriteHeader(status int) {
	switch {
	case status < 200 && status != http.StatusSwitchingProtocols:
		w.informed = true
	case w.status == 0:
		w.completeHeaders(status)
		w.status = status
		if status >= 200 && w.upload.pending() {
			w.held = &heldResponse{status: status, header: w.Header().Clone()}
			return
		}
	default:
		w.release()
	}
	w.ResponseWriter.WriteHeader(status)
}

// Write adds b to the response's body, after the implicit status if there is none yet. A response that is held back is sent as
// soon as it is longer than maxHeld.
func (w *Writer) Write(b []byte) (int, error) {
	w.begin()
	w.written += int64(len(b))
	if w.held != nil && len(w.held.body)+len(b) <= maxHeld {
		w.held.body = append(w.held.body, b...)
		return len(b), nil
	}
	w.release()
	return w.ResponseWriter.Write(b)
}

// ReadFrom adds all of r to the response's body, as Write does, and returns the number of bytes. io.Copy calls it, so that the
// server can copy a file without reading it into memory.
func (w *Writer) ReadFrom(r io.Reader) (int64, error) {
	if w.held != nil || w.status == 0 && w.implicit != 0 {
		return io.Copy(struct{ io.Writer }{w}, r)
	}
	w.CompleteHeaders()
	n, err := io.Copy(w.ResponseWriter, r)
	w.written += n
	if n > 0 { // otherwise the handler can still choose a status
		w.status = cmp.Or(w.status, http.StatusOK)
	}
	return n, err
}

// FlushError sends what was written so far, also what is held back. http.ResponseController calls it.
func (w *Writer) FlushError() error {
	before := w.status
	w.begin()
	w.release()
	err := http.NewResponseController(w.ResponseWriter).Flush()
	if w.implicit == 0 && errors.Is(err, http.ErrNotSupported) {
		w.status = before
	}
	return err
}

// CloseNotify returns a channel that gets an element when the client has gone or the request is over. Only handlers
// that do not know the context of a request need it.
func (w *Writer) CloseNotify() <-chan bool {
	gone := make(chan bool, 1)
	context.AfterFunc(w.request.Context(), func() { gone <- true })
	return gone
}

// begin is called before a write that begins the response, if the handler has written no status.
func (w *Writer) begin() {
	switch {
	case w.status != 0:
	case w.implicit != 0:
		w.WriteHeader(w.implicit)
	default: // some writers detect the Content-Type only if they get no status first
		w.CompleteHeaders()
		w.status = http.StatusOK
	}
}

// Interfaces that a handler may look for by a type assertion, as libraries for WebSockets do. They are types of their
// own, so that ForHandler can offer just those that the server's writer has.
type (
	flusher  struct{ w *Writer }
	hijacker struct{ w *Writer }
)

func (f flusher) Flush() { _ = f.w.FlushError() }

// Hijack gives the connection to the handler, after what was held back has been sent. It restores the contract's headers, with
// which httputil.ReverseProxy then answers an upgrade.
func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	h.w.RestoreHeaders()
	h.w.release()
	conn, buffered, err := http.NewResponseController(h.w.ResponseWriter).Hijack()
	h.w.hijacked = h.w.hijacked || err == nil
	return conn, buffered, err
}

// ForHandler returns w with those of the interfaces http.Flusher, http.Hijacker and http.Pusher that the server's
// writer has, and no others.
func (w *Writer) ForHandler() http.ResponseWriter {
	_, flushes := find[http.Flusher](w.ResponseWriter)
	_, hijacks := find[http.Hijacker](w.ResponseWriter)
	pusher, pushes := find[http.Pusher](w.ResponseWriter)
	f, h := flusher{w}, hijacker{w}
	switch {
	case flushes && hijacks && pushes:
		return struct {
			*Writer
			http.Flusher
			http.Hijacker
			http.Pusher
		}{w, f, h, pusher}
	case flushes && hijacks:
		return struct {
			*Writer
			http.Flusher
			http.Hijacker
		}{w, f, h}
	case flushes && pushes:
		return struct {
			*Writer
			http.Flusher
			http.Pusher
		}{w, f, pusher}
	case hijacks && pushes:
		return struct {
			*Writer
			http.Hijacker
			http.Pusher
		}{w, h, pusher}
	case flushes:
		return struct {
			*Writer
			http.Flusher
		}{w, f}
	case hijacks:
		return struct {
			*Writer
			http.Hijacker
		}{w, h}
	case pushes:
		return struct {
			*Writer
			http.Pusher
		}{w, pusher}
	}
	return w
}

// find returns w as a T, or the first writer that it wraps and that is a T. It returns false if there is none.
func find[T any](w http.ResponseWriter) (T, bool) {
	for {
		if t, ok := w.(T); ok {
			return t, true
		}
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			var none T
			return none, false
		}
		w = wrapper.Unwrap()
	}
}
