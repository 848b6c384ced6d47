package tokens

import (
	"bytes"
	"hash/maphash"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/internal/decompress"
)

// OpenAI's streams report their usage only if the request asks for it in stream_options. The gateway
// adds that field, which a few servers reject. Without it a stream is estimated, and hidden reasoning
// is free. So the gateway leaves it out reluctantly. After a 400 or 422:
//
//	the error names the field   repeat without it; if that succeeds, this key leaves it out for a while
//	it doesn't, and the model   pass the error on, because it is about something else
//	has accepted the field
//	it doesn't, otherwise       repeat without it, this once
//
// A customer can provoke errors and choose some of their words. So a rejection is remembered only
// for the key that saw it, and never changes how others are counted.

// StreamOptionsMemory is how long an Accountant remembers whether a model accepts stream_options.
const StreamOptionsMemory = 10 * time.Minute

const (
	maxRemembered = 50_000   // some servers accept any name for their model
	maxErrorBody  = 64 << 10 // how many bytes of an error are searched for the field's name
)

// sendAskingForUsage sends r with the buffered prompt as its body, and asks for the usage of a stream
// that would lack it.
func (c *Call) sendAskingForUsage(transport http.RoundTripper, r *http.Request) (*http.Response, error) {
	a := c.accountant
	model := modelUse{path: r.URL.Path, model: c.estimate.Model}
	own := modelUse{path: r.URL.Path, model: c.estimate.Model, key: c.caller.Key}
	edit, ok := c.askForUsage()
	if !ok || a.rejectsOptions.has(own) {
		return c.sendPrompt(transport, r, modelapi.Edit{})
	}
	res, err := c.sendPrompt(transport, r, edit)
	switch {
	case err != nil:
		return nil, err
	case res.StatusCode < 300:
		c.addedUsage = true
		a.acceptsOptions.add(model)
		return res, nil
	case res.StatusCode != http.StatusBadRequest && res.StatusCode != http.StatusUnprocessableEntity:
		return res, nil
	}
	named := c.namesStreamOptions(res)
	if !named && a.acceptsOptions.has(model) {
		return res, nil
	}
	_ = res.Body.Close()
	res, err = c.sendPrompt(transport, r, modelapi.Edit{})
	if err == nil && res.StatusCode < 300 {
		c.noteRejection(own, named)
	}
	return res, err
}

func (c *Call) askForUsage() (modelapi.Edit, bool) {
	body, _ := c.prompt.bytes() // if it was dropped, sending fails
	return modelapi.AskForUsage(body)
}

func (c *Call) noteRejection(use modelUse, named bool) {
	message := "the upstream rejected a request with stream_options but accepted it without them, so this stream's tokens are estimated"
	if named {
		message = "the upstream rejects stream_options, so tokens are estimated for this model's streams"
		c.accountant.rejectsOptions.add(use)
	}
	c.warn(message, "model", c.caller.Redact(use.model))
}

// namesStreamOptions reports whether the error res names the field, with words that it can't have
// taken from the client's request. The body of res can still be read afterwards.
func (c *Call) namesStreamOptions(res *http.Response) bool {
	raw, _ := io.ReadAll(io.LimitReader(res.Body, maxErrorBody)) // the next reader gets the same error
	res.Body = prepend(bytes.NewReader(raw), res.Body)
	text, _ := decompress.Body(raw, res.Header["Content-Encoding"], maxErrorBody)
	prompt, _ := c.prompt.bytes()
	for _, name := range [][]byte{[]byte("stream_options"), []byte("include_usage")} {
		if bytes.Contains(text, name) && !bytes.Contains(prompt, name) {
			return true
		}
	}
	return false
}

// A modelUse is a model at an endpoint, for one API key or for all.
type modelUse struct{ path, model, key string }

// A recentSet remembers hashes of modelUses for StreamOptionsMemory. The zero value is empty.
type recentSet struct {
	mu      sync.Mutex
	expires map[uint64]time.Time
}

var modelUseSeed = maphash.MakeSeed()

func (s *recentSet) add(use modelUse) {
	hash := maphash.Comparable(modelUseSeed, use)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expires == nil || len(s.expires) >= maxRemembered {
		s.expires = map[uint64]time.Time{}
	}
	s.expires[hash] = time.Now().Add(StreamOptionsMemory)
}

func (s *recentSet) has(use modelUse) bool {
	hash := maphash.Comparable(modelUseSeed, use)
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.expires[hash])
}
