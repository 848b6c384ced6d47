package gateway

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/gateway/internal/decompress"
	"github.com/overten/sluice/internal/modelapi"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/httpbody"
)

// maxPending is how many bytes of one key's prompts may be read at a time. A prompt is read before
// its tokens are reserved, so the key's limits don't cover this memory.
const maxPending = 4 * modelapi.MaxRequest

// largePrompt is the size above which the gateway asks whether the key is denied anyway, before it
// buffers more. For a smaller prompt that call would cost more than it saves.
const largePrompt = 256 << 10

// A compressed prompt is decoded up to minDecoded bytes plus maxExpansion times its size. Real text
// stays far below that, while a few hundred bytes can be made to decode to 32 MiB.
const minDecoded, maxExpansion = 64 << 10, 100

var (
	errTooManyPrompts = errors.New("too many prompts are being read")
	errDeniedEarly    = errors.New("the key is denied, whatever its prompt")
)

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

// A promptUpload reads a prompt from the client, and accounts for its memory.
type promptUpload struct {
	exchange *exchange
	body     io.Reader
	end      time.Time // of the sync ceiling
	bytes    int       // counted for the key and in the budget
	checked  bool      // deniedEarly was called
}

func (u *promptUpload) Read(b []byte) (int, error) {
	if err := u.checkKey(); err != nil {
		return 0, err
	}
	u.exchange.prompt.awaitMore(u.end)
	n, err := u.body.Read(b)
	if err := u.grow(n); err != nil {
		return n, err
	}
	return n, err
}

// checkKey returns errDeniedEarly if the prompt is large and its key is denied. It asks only once.
func (u *promptUpload) checkKey() error {
	if u.checked || max(int64(u.bytes), u.exchange.request.ContentLength) <= largePrompt {
		return nil
	}
	u.checked = true
	if u.exchange.deniedEarly() {
		return errDeniedEarly
	}
	return nil
}

// grow accounts for n more bytes, and returns an error if the key or the process has no room.
func (u *promptUpload) grow(n int) error {
	x := u.exchange
	u.bytes += n
	if x.gateway.pending.add(x.caller.key, n) > maxPending {
		return errTooManyPrompts
	}
	if !x.prompt.claim.Resize(int64(u.bytes)) {
		return errPromptEvicted
	}
	return nil
}

// readPrompt buffers the request's body in x.prompt, and sets x.model with its estimate.
// It blocks for the sync ceiling at most. If the request must be rejected, x.model stays nil and
// readPrompt returns the error for the client. The route must have Usage, and the caller a tier.
func (x *exchange) readPrompt() *contract.Error {
	x.prompt = newPromptBuffer(x.gateway.promptMemory, x.promptOwner(), http.NewResponseController(x.out))
	c, refusal, err := x.parsePrompt()
	if err != nil {
		x.prompt.close()
		if errors.Is(err, errPromptEvicted) || errors.Is(err, os.ErrDeadlineExceeded) {
			// net/http takes an interrupted read for a client that has gone, but this one gets an error.
			x.request = x.request.WithContext(context.WithoutCancel(x.request.Context()))
		}
		if !errors.Is(err, errDeniedEarly) { // after a denial the rest is discarded
			httpbody.Abandon(x.out, x.request)
		}
		return uploadRefusal(err)
	}
	if c.buffered {
		x.request.Body = http.NoBody
	}
	if c.Deferred && !x.unlimited() {
		refusal = invalidRequest(modelapi.DeferredMessage)
	}
	if refusal != nil {
		x.prompt.close()
		return refusal
	}
	x.model = c
	return nil
}

// promptOwner returns who the prompt's memory counts for. Keys that neither the policy nor the application
// knows count for the client's address, because a client can invent any number of them.
func (x *exchange) promptOwner() string {
	if x.caller.named != "" && !x.caller.unverified {
		return x.caller.key
	}
	return addressKey(clientAddress(x.request, x.rules.TrustedProxies))
}

// parsePrompt reads the body into x.prompt and estimates it. Of a body that is longer than
// modelapi.MaxRequest it reads that many bytes and one more. refusal is set if the price list
// rejects the request, and err if the body can't be read.
func (x *exchange) parsePrompt() (c *modelCall, refusal *contract.Error, err error) {
	r := x.request
	upload := &promptUpload{exchange: x, body: r.Body, end: time.Now().Add(x.rules.SyncCeiling)}
	defer func() { x.gateway.pending.add(x.caller.key, -upload.bytes) }()
	if most := x.caller.tier.MaxBody(); most > 0 {
		upload.body = http.MaxBytesReader(nil, r.Body, most)
	}
	body, err := io.ReadAll(io.LimitReader(upload, modelapi.MaxRequest+1))
	if err = x.prompt.endUpload(body, err); err != nil {
		return nil, nil, err
	}
	c = &modelCall{size: len(body), buffered: len(body) <= modelapi.MaxRequest, price: modelapi.PlainPrice()}
	sent, whole := body, true
	if coding := r.Header["Content-Encoding"]; coding != nil {
		limit := int(min(minDecoded+maxExpansion*int64(c.size), modelapi.MaxRequest))
		if err := cmp.Or(upload.grow(limit), upload.checkKey()); err != nil {
			return nil, nil, err
		}
		defer x.prompt.claim.Resize(int64(c.size))
		body, whole = decompress.Body(body, coding, limit)
	}
	if c.buffered && whole {
		c.Request = modelapi.ParseRequest(r.URL.Path, body)
	} else {
		c.Request = modelapi.ParsePartialRequest(r.URL.Path, body)
	}
	x.modelName = c.Model
	if x.priced() {
		refusal = x.findPrice(c, sent, body, whole)
	}
	return c, refusal, nil
}

// deniedEarly reports whether the nodes deny the key any request, and notes that in x.earlyDenial.
// It takes nothing from a limit. Without a decision it returns false.
func (x *exchange) deniedEarly() bool {
	if x.caller.address || x.route.MetersOnly || x.unlimited() {
		return false
	}
	d, err := x.gateway.limiter.Check(x.request.Context(), x.caller.peek())
	if err != nil || !d.Decided() || d.Allowed {
		return false
	}
	x.earlyDenial = &d
	return true
}

// uploadRefusal returns the error for a request whose body could not be read. err is the error of reading. The result is never
// nil.
func uploadRefusal(err error) *contract.Error {
	if errors.Is(err, errPromptEvicted) {
		return &contract.Error{Code: contract.ServiceUnavailable}
	}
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
