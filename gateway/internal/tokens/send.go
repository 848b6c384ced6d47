package tokens

import (
	"io"
	"net/http"

	"github.com/overten/sluice/client/admit/modelapi"
)

// Send sends r through transport, and returns when the response's header has arrived. If the whole
// prompt is buffered, that replaces the body of r. Otherwise the body must come from Rewind.
//
// Send sets Accept-Encoding in the header of r, because the tokens of a compressed response can't be
// counted.
func (c *Call) Send(transport http.RoundTripper, r *http.Request) (res *http.Response, err error) {
	r.Header.Set("Accept-Encoding", "identity")
	switch {
	case !c.buffered:
		res, err = transport.RoundTrip(r)
	case c.estimate.LacksUsage:
		res, err = c.sendAskingForUsage(transport, r)
	default:
		res, err = c.sendPrompt(transport, r, modelapi.Edit{})
	}
	if err == nil {
		c.prompt.noteAnswer()
	}
	return res, err
}

// sendPrompt sends a copy of r that has the edited prompt as its body.
func (c *Call) sendPrompt(transport http.RoundTripper, r *http.Request, edit modelapi.Edit) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Del("Expect")
	r.Body, r.ContentLength, r.TransferEncoding, r.Trailer = http.NoBody, int64(edit.Len(c.size)), nil, nil
	if r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(c.prompt.open(edit)), nil }
		r.Body, _ = r.GetBody()
	}
	return transport.RoundTrip(r)
}

// Rewind returns the whole body of a request that was too large to buffer: the part that ReadPrompt
// has read, followed by rest.
func (c *Call) Rewind(rest io.ReadCloser) io.ReadCloser {
	return prepend(c.prompt.open(modelapi.Edit{}), rest)
}

// Evicted reports whether sending failed because the memory budget had evicted the prompt.
func (c *Call) Evicted() bool { return c.prompt.wasMissed() }

// prepend returns a body that reads first and then rest. Closing it closes rest.
func prepend(first io.Reader, rest io.ReadCloser) io.ReadCloser {
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(first, rest), rest}
}
