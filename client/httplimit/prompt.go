package httplimit

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/overten/sluice/client/admit/modelapi"
)

// A prompt is read before the limiter is asked, so no key's limit covers its memory. Beyond their
// first smallPrompt bytes, unfinished uploads may hold maxUnfinished bytes together. Further prompts
// are not rejected but read only in part, so stalled uploads can't lock other customers out.
const (
	smallPrompt   = 64 << 10
	maxUnfinished = 256 << 20
)

var errNoMemory = errors.New("the memory for unfinished uploads is full")

// A promptReader reads the bodies of requests to a model ahead of their handlers.
type promptReader struct{ unfinished atomic.Int64 }

// read estimates r from its body, and replaces r.Body with one that returns the same bytes and the
// same error.
func (p *promptReader) read(r *http.Request) *modelapi.Request {
	if coding := r.Header.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return new(modelapi.ParsePartialRequest(r.URL.Path, nil))
	}
	if r.Body == nil || r.Body == http.NoBody {
		return new(modelapi.ParseRequest(r.URL.Path, nil))
	}
	upload := &promptUpload{body: r.Body, unfinished: &p.unfinished}
	data, err := io.ReadAll(io.LimitReader(upload, modelapi.MaxRequest+1))
	p.unfinished.Add(-upload.counted())
	var rest io.Reader = r.Body
	partial := errors.Is(err, errNoMemory) || len(data) > modelapi.MaxRequest
	if !partial { // the server may close a body that has ended, and reading it again would fail
		rest = failedReader{cmp.Or(err, io.EOF)}
	}
	r.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(data), rest), r.Body}
	if partial {
		return new(modelapi.ParsePartialRequest(r.URL.Path, data))
	}
	return new(modelapi.ParseRequest(r.URL.Path, data))
}

// A promptUpload accounts for the bytes that are read from a body.
type promptUpload struct {
	body       io.Reader
	bytes      int64
	unfinished *atomic.Int64
}

func (u *promptUpload) counted() int64 { return max(u.bytes-smallPrompt, 0) }

func (u *promptUpload) Read(b []byte) (int, error) {
	n, err := u.body.Read(b)
	before := u.counted()
	u.bytes += int64(n)
	if u.counted() > 0 && u.unfinished.Add(u.counted()-before) > maxUnfinished && err == nil {
		err = errNoMemory
	}
	return n, err
}

type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }
