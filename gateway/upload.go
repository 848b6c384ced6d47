package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/limiter/contract"
)

// An upload is the body of a request as the transport reads it, to send it to the upstream. It cancels the call of
// the upstream if the body is larger than the tier allows, so that a client cannot evade max_body by chunks. What the
// transport has not begun to read is discarded by the exchange's writer.
type upload struct {
	io.ReadCloser
	call     *forwarding
	cancel   context.CancelCauseFunc
	trailer  http.Header // of the request to the upstream; Read sets its values at the end of the body
	declined bool        // the upstream has responded, and closes its connection
	complete atomic.Bool // all of it was read
	unwanted atomic.Bool // see interrupt
	stopped  atomic.Bool // further calls of Read return an error

	mu    sync.Mutex // held during each Read; guards what follows
	begun bool       // Read was called
}

// newUpload returns an upload of the request's body. Its Read calls cancel with errUploadTooLarge once
// the body exceeds the tier's max_body.
func newUpload(f *forwarding, cancel context.CancelCauseFunc) *upload {
	body := f.in.http.Body
	if f.match.inspector != nil { // it has read the beginning of the body
		body = f.match.inspector.rewind(body)
	}
	if f.in.body == nil { // a buffered body has been measured, and may have grown by the upstream's key
		body = f.in.limitBody(body, f.match.caller.maxBody())
	}
	return &upload{ReadCloser: body, call: f, cancel: cancel}
}

// Read reads the client's body for the transport, which may call it while the response is being sent. At the end of the body
// it fills u.trailer and sets u.complete. If the body is too large, it cancels the call of the upstream; at other errors of
// the body it sets the call's uploadBroke. Once the upload is stopped, it returns http.ErrBodyReadAfterClose. It locks u.mu
// itself, and holds it while it blocks.
func (u *upload) Read(b []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.stopped.Load() {
		return 0, http.ErrBodyReadAfterClose
	}
	u.begun = true
	n, err := u.ReadCloser.Read(b)
	var tooLarge *http.MaxBytesError
	switch {
	case err == nil:
	case err == io.EOF:
		for name := range u.trailer {
			u.trailer[name] = u.call.in.http.Trailer[name]
		}
		u.complete.Store(true)
		if u.call.in.hasEndlessUpload() {
			u.call.out.ceiling.restart(u.call.in.rules.SyncCeiling)
		}
	case errors.As(err, &tooLarge):
		u.cancel(errUploadTooLarge)
	case !u.unwanted.Load():
		u.call.uploadBroke.Store(true)
	}
	return n, err
}

// askClient sends 100 Continue to a client that still waits for it, if the upstream may yet read the
// body. Call it before the response's header is written. After that, net/http fails the reads of a body
// that it hasn't asked for, and the transport would cut off the upstream's response.
func (u *upload) askClient() {
	if r := u.call.in.http; reply.ExpectsContinue(r) && !u.declined && !u.stopped.Load() {
		_, _ = r.Body.Read(nil) // net/http asks at the first read, and only once
	}
}

// Close makes further reads fail, and leaves the client's body open. httputil.ReverseProxy calls it
// before it returns. Closing an HTTP/1 body would wait for the rest of the upload, which would hold up
// the end of the response and the release of the run's lease.
func (u *upload) Close() error {
	u.stopped.Store(true)
	return nil
}

// interrupt ends a Read that waits for a client of HTTP/2, when the upstream wants no more of the upload.
// It may be called from any goroutine, even after the request is over.
func (u *upload) interrupt() {
	u.unwanted.Store(true)
	_ = u.ReadCloser.Close()
}

// stopUnread stops the transport from reading the upload, if it has not begun to. It then returns true, and the
// caller may read the request's body itself. It returns false, and changes nothing, if the transport has called Read. It tries to
// lock u.mu, and never blocks.
func (u *upload) stopUnread() bool {
	if !u.mu.TryLock() {
		return false // a Read is under way
	}
	defer u.mu.Unlock()
	if !u.begun {
		u.stopped.Store(true)
	}
	return !u.begun
}

// stop makes the transport stop reading an upload that the exchange does not wait for. It also interrupts a Read under way,
// because net/http would wait for that before it ends the response. The connection is closed after the response, and discards
// what the client still sends. client controls the client's connection. If that takes no read deadline, stop does nothing. The
// caller must not hold u.mu.
func (u *upload) stop(client *http.ResponseController) {
	if client.SetReadDeadline(time.Now()) != nil {
		return // the connection is closed, or is not one of net/http
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.stopped.Store(true)
}

// uploadRefusal returns the error for a request whose body could not be read because of err.
func uploadRefusal(err error) *contract.Error {
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return &contract.Error{Code: contract.PayloadTooLarge}
	}
	if errors.Is(err, errBodyEvicted) {
		return &contract.Error{Code: contract.ServiceUnavailable}
	}
	if errors.Is(err, errLateMethod) {
		return &contract.Error{Code: contract.InvalidRequest, Message: "Please send the field _method at the start of the form."}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &contract.Error{Code: contract.InvalidRequest, Message: "The body of the request took too long."}
	}
	return &contract.Error{Code: contract.InvalidRequest, Message: "The body of the request could not be read."}
}
