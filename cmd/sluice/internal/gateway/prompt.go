package gateway

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/overten/sluice/internal/modelapi"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/httpbody"
)

// maxPending is how many bytes of one key's prompts may be read at a time. A prompt is read before the limiter
// is asked, so without this bound a key that is over its limit could fill the gateway's memory.
const maxPending = 4 * modelapi.MaxRequest

// partialPrompt is the estimate of a prompt that the gateway cannot read to its end, which may hide any text.
const partialPrompt = modelapi.MaxRequest / 4

var errTooManyPrompts = errors.New("too many prompts are being read")

// pendingPrompts counts, by key, the bytes of prompts that are being read. It is safe for concurrent use.
type pendingPrompts struct {
	mu    sync.Mutex
	bytes map[string]int
}

// add counts n more bytes for key, or fewer if n is negative, and returns how many it then has. It locks p.mu, and refuses
// nothing: the caller compares the sum with maxPending.
func (p *pendingPrompts) add(key string, n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	sum := p.bytes[key] + n
	if p.bytes[key] = sum; sum == 0 {
		delete(p.bytes, key)
	}
	return sum
}

// A pendingPrompt is one request's part of pendingPrompts. It counts what is written to it.
type pendingPrompt struct {
	all   *pendingPrompts
	key   string
	bytes int
}

func (p *pendingPrompt) Write(b []byte) (int, error) { return len(b), p.grow(len(b)) }

func (p *pendingPrompt) grow(n int) error {
	if p.bytes += n; p.all.add(p.key, n) > maxPending {
		return errTooManyPrompts
	}
	return nil
}

// readPrompt reads the request's body, up to about modelapi.MaxRequest bytes, and sets x.model with the tokens to reserve. It
// blocks for the sync ceiling at most. A body that it has read whole moves to x.model.body; a longer one stays readable from
// its start in x.request.Body. If the body exceeds the tier's max_body, is broken or too slow, or the key sends too many at
// once, readPrompt returns the refusal for the caller to send, and x.model stays nil. The route must have Usage, and the
// caller a tier.
func (x *exchange) readPrompt() *contract.Error {
	r, c := x.request, &modelCall{}
	pending := &pendingPrompt{all: &x.gateway.pending, key: x.caller.key}
	defer func() { pending.all.add(pending.key, -pending.bytes) }()
	body, err := x.readBody(pending)
	coding := r.Header["Content-Encoding"]
	if err == nil && coding != nil {
		err = pending.grow(modelapi.MaxRequest)
	}
	if err != nil {
		httpbody.Abandon(x.out, r)
		return uploadRefusal(err)
	}
	if c.partial = len(body) > modelapi.MaxRequest; c.partial {
		r.Body = readCloser{io.MultiReader(bytes.NewReader(body), r.Body), r.Body}
	} else {
		c.body, r.Body = body, http.NoBody
	}
	if coding != nil {
		var whole bool
		body, whole = decoded(body, coding, modelapi.MaxRequest)
		c.partial = c.partial || !whole
	}
	if c.Request = modelapi.ParseRequest(r.URL.Path, body); c.partial {
		c.Prompt = partialPrompt
	}
	c.reserved = c.Estimate()
	for _, tier := range x.caller.tiers() {
		if meter := tier.Meter(x.route.Usage); meter != nil {
			c.capAt(meter.Limit())
		}
	}
	x.model = c
	return nil
}

// readBody reads the request's body and returns it. Of one that is longer than modelapi.MaxRequest it returns that many bytes
// and one more, and leaves the rest unread. It blocks for the sync ceiling at most. It adds the bytes to pending, and the
// caller must subtract them again, also after an error. Pass an error to uploadRefusal: the body exceeds max_body, is broken
// or too slow, or the key has too many bytes pending.
func (x *exchange) readBody(pending *pendingPrompt) ([]byte, error) {
	body, conn := x.request.Body, http.NewResponseController(x.out)
	if most := x.caller.tier.MaxBody(); most > 0 {
		body = http.MaxBytesReader(nil, body, most)
	}
	_ = conn.SetReadDeadline(time.Now().Add(x.rules.SyncCeiling))
	data, err := io.ReadAll(io.TeeReader(io.LimitReader(body, modelapi.MaxRequest+1), pending))
	if err == nil {
		_ = conn.SetReadDeadline(time.Time{})
	}
	return data, err
}

// uploadRefusal returns the error for a request whose body could not be read. err is the error of reading. The result is never
// nil: payload_too_large, rate_limit_exceeded for errTooManyPrompts, and else invalid_request.
func uploadRefusal(err error) *contract.Error {
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return &contract.Error{Code: contract.PayloadTooLarge}
	}
	if errors.Is(err, errTooManyPrompts) {
		return &contract.Error{Code: contract.RateLimitExceeded, Message: "This API key sends too many large requests at once. Please try again shortly."}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &contract.Error{Code: contract.InvalidRequest, Message: "The body of the request took too long."}
	}
	return &contract.Error{Code: contract.InvalidRequest, Message: "The body of the request could not be read."}
}
