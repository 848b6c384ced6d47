package tokens

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/decompress"
	"github.com/overten/sluice/limiter/contract"
)

// largePrompt is the size above which the gateway asks whether the key is denied anyway, before it
// buffers more. For a smaller prompt that call would cost more than it saves.
const largePrompt = 256 << 10

// A compressed prompt is decoded up to minDecoded bytes plus maxExpansion times its size. Real text
// stays far below that, while a few hundred bytes can be made to decode to 32 MiB.
const minDecoded, maxExpansion = 64 << 10, 100

var (
	// ErrEvicted means that the memory budget evicted the prompt. During the upload, that interrupts
	// the read from the client's connection with a deadline.
	ErrEvicted = errors.New("the prompt was dropped because the memory for prompts is full")
	// ErrDenied means that reading stopped because the key is denied. The rest of the body can still
	// be read.
	ErrDenied = errors.New("the key is denied, whatever its prompt")

	errTooManyPrompts = errors.New("too many prompts are being read")
)

// A Reading is the result of ReadPrompt. The request may go on only if Err and Refusal are nil.
type Reading struct {
	// Buffered is set if the whole body was read, so that nothing of it is left on the connection.
	Buffered bool
	// Bytes is how much of the body was buffered.
	Bytes int
	// Err says why reading stopped early.
	Err error
	// Refusal is the error for the client. It is nil if Err is ErrDenied or an error of the body itself.
	Refusal *contract.Error
	// Denial is what checkKey returned. If it is set, so is Err.
	Denial *client.Decision
}

// ReadPrompt buffers the body of r, estimates its tokens and finds its model's price. Of a body that
// is longer than modelapi.MaxRequest it reads that many bytes and one more. It sets read deadlines on
// conn, the client's connection, and blocks for Route.UploadTimeout at most.
//
// Before it buffers a large prompt it calls checkKey, once. If that returns a denial, reading stops.
func (c *Call) ReadPrompt(r *http.Request, conn *http.ResponseController, checkKey func() *client.Decision) Reading {
	c.prompt = newPromptBuffer(c.accountant.memory, c.caller.MemoryOwner, conn)
	upload := &promptUpload{
		call: c, body: r.Body, length: r.ContentLength, end: time.Now().Add(c.route.UploadTimeout), checkKey: checkKey,
	}
	if most := c.caller.MaxBody; most > 0 {
		upload.body = http.MaxBytesReader(nil, r.Body, most)
	}
	refusal, err := c.parsePrompt(r, upload)
	if err != nil {
		c.Close()
		return Reading{Err: err, Refusal: memoryRefusal(err), Denial: upload.denial}
	}
	if c.estimate.Deferred && !c.route.Unlimited {
		refusal = invalidRequest(modelapi.DeferredMessage)
	}
	if refusal != nil {
		c.Close()
	}
	return Reading{Buffered: c.buffered, Bytes: c.size, Refusal: refusal}
}

// parsePrompt reads upload into c.prompt and estimates it. refusal is set if the price list rejects
// the request, and err if the body can't be read.
func (c *Call) parsePrompt(r *http.Request, upload *promptUpload) (refusal *contract.Error, err error) {
	defer func() { c.accountant.AddPending(c.caller.Key, -upload.bytes) }()
	body, err := io.ReadAll(io.LimitReader(upload, modelapi.MaxRequest+1))
	if err = c.prompt.endUpload(body, err); err != nil {
		return nil, err
	}
	c.size, c.buffered = len(body), len(body) <= modelapi.MaxRequest
	sent, whole := body, true
	if coding := r.Header["Content-Encoding"]; coding != nil {
		limit := int(min(minDecoded+maxExpansion*int64(c.size), modelapi.MaxRequest))
		if err := cmp.Or(upload.grow(limit), upload.stopIfDenied()); err != nil {
			return nil, err
		}
		defer c.prompt.claim.Resize(int64(c.size))
		body, whole = decompress.Body(body, coding, limit)
	}
	if c.buffered && whole {
		c.estimate = modelapi.ParseRequest(r.URL.Path, body)
	} else {
		c.estimate = modelapi.ParsePartialRequest(r.URL.Path, body)
	}
	c.model = c.estimate.Model
	if c.route.Prices != nil {
		refusal = c.findPrice(r, sent, body, whole)
	}
	return refusal, nil
}

// memoryRefusal returns the error for the client if err says that there was no memory for its prompt.
// Otherwise it returns nil.
func memoryRefusal(err error) *contract.Error {
	switch {
	case errors.Is(err, ErrEvicted):
		return &contract.Error{Code: contract.ServiceUnavailable}
	case errors.Is(err, errTooManyPrompts):
		return &contract.Error{Code: contract.RateLimitExceeded, Message: "This API key sends too many large requests at once. Please try again shortly."}
	}
	return nil
}

// A promptUpload reads a prompt from the client, and accounts for its memory.
type promptUpload struct {
	call   *Call
	body   io.Reader
	length int64     // the request's Content-Length
	end    time.Time // the deadline of the whole upload
	bytes  int       // counted for the key and in the budget

	checkKey func() *client.Decision
	checked  bool
	denial   *client.Decision // the result of checkKey
}

func (u *promptUpload) Read(b []byte) (int, error) {
	if err := u.stopIfDenied(); err != nil {
		return 0, err
	}
	u.call.prompt.awaitMore(u.end)
	n, err := u.body.Read(b)
	if err := u.grow(n); err != nil {
		return n, err
	}
	return n, err
}

// stopIfDenied returns ErrDenied if the prompt is large and its key is denied. It checks only once.
func (u *promptUpload) stopIfDenied() error {
	if u.checked || max(int64(u.bytes), u.length) <= largePrompt {
		return nil
	}
	u.checked = true
	if u.denial = u.checkKey(); u.denial != nil {
		return ErrDenied
	}
	return nil
}

// grow accounts for n more bytes, and returns an error if the key or the process has no room.
func (u *promptUpload) grow(n int) error {
	c := u.call
	u.bytes += n
	if c.accountant.AddPending(c.caller.Key, n) < 0 {
		return errTooManyPrompts
	}
	if !c.prompt.claim.Resize(int64(u.bytes)) {
		return ErrEvicted
	}
	return nil
}
