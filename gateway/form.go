package gateway

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/overten/sluice/gateway/internal/override"
)

// A form's field _method can make a POST a request for another route. The gateway looks for the field
// only if another method has another route. It reads the start of the form before it decides, and
// scans the rest while that is forwarded. revision.go handles a field that is found then.

// formStart is how much of a form the gateway reads before it decides.
const formStart = 16 << 10

// A form is a request's body that is scanned for the field _method.
type form struct {
	io.ReadCloser
	scanner *override.Form
	left    int64  // bytes of the body that are still to come; negative if that isn't known
	ended   bool   // the body has been read to its end
	start   []byte // what has been scanned, but not read by the caller yet

	// named is called if the rest of the body names further methods. Read fails with its error, and
	// keeps the end of the field from the upstream.
	named func(override.Methods) error
	err   error
}

// readForm reads the start of a form that could change the request's route, and applies its methods.
func (x *exchange) readForm() {
	in, r := &x.in, x.in.http
	if x.match.rejection != nil {
		return
	}
	scanner := override.NewForm(r)
	if scanner == nil || !in.rules.routes.Diverts(r, override.Methods{Any: true}) {
		return
	}
	if in.body != nil {
		body, _ := in.body.load() // if it is evicted, the request is rejected
		scanner.Scan([]byte(body.String()))
		scanner.End()
		x.applyMethods(scanner.Methods())
		return
	}
	f := &form{ReadCloser: r.Body, scanner: scanner, left: r.ContentLength}
	r.Body = f
	// A body without a type is rarely a form, and its client may wait for the response before it sends more.
	if r.Header.Get("Content-Type") != "" {
		if err := f.readStart(&x.out.conn, in.rules.SyncCeiling); err != nil {
			x.match.rejection = in.abandonBody(&x.out.conn, err)
			return
		}
		r.Header.Del("Expect") // the client has been told to continue
	}
	x.applyMethods(scanner.Methods())
	if !f.ended && !in.formMethods.Any {
		x.call.revision = &revision{exchange: x}
		f.named, x.match.provisional = x.call.revision.revise, true
	}
}

// applyMethods gives the request the rules of the methods that its form names.
func (x *exchange) applyMethods(methods override.Methods) {
	if x.in.formMethods = methods; !methods.IsEmpty() {
		x.match = identify(&x.in)
	}
}

// stopWatchingForm must be called before a form is buffered. readForm then scans all of it.
func (x *exchange) stopWatchingForm() {
	if f, ok := x.in.http.Body.(*form); ok {
		f.named, x.call.revision, x.match.provisional = nil, nil, false
	}
}

// readStart reads and scans the first formStart bytes. It fails if they take longer than timeout.
func (f *form) readStart(conn *response, timeout time.Duration) error {
	client := http.NewResponseController(conn)
	_ = client.SetReadDeadline(time.Now().Add(timeout))
	var start bytes.Buffer
	if _, err := io.CopyN(&start, f, formStart); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	_ = client.SetReadDeadline(time.Time{})
	f.start = start.Bytes()
	return nil
}

func (f *form) Read(b []byte) (int, error) {
	switch {
	case f.err != nil:
		return 0, f.err
	case len(f.start) > 0:
		n := copy(b, f.start)
		f.start = f.start[n:]
		return n, nil
	case f.ended:
		return 0, io.EOF
	}
	n, err := f.ReadCloser.Read(b)
	before := f.scanner.Methods()
	f.scanner.Scan(b[:n])
	// With its last byte, the upstream has the whole request. It doesn't wait for io.EOF.
	if f.left -= int64(n); f.left == 0 || err == io.EOF {
		f.ended = true
		f.scanner.End()
	}
	if methods := f.scanner.Methods(); f.named != nil && !methods.Equal(before) {
		if f.err = f.named(methods); f.err != nil {
			return 0, f.err
		}
	}
	return n, err
}
