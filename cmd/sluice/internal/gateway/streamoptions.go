package gateway

import (
	"bytes"
	"hash/maphash"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/gateway/internal/decompress"
	"github.com/overten/sluice/internal/modelapi"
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

const (
	streamOptionsMemory = 10 * time.Minute
	maxRemembered       = 50_000 // some servers accept any name for their model
)

// callModel sends r to the upstream with the buffered prompt as its body, and asks for the usage of
// a stream that would lack it.
func (x *exchange) callModel(r *http.Request) (*http.Response, error) {
	c, g := x.model, x.gateway
	if !c.LacksUsage {
		return x.send(r, modelapi.Edit{})
	}
	model := modelUse{path: r.URL.Path, model: c.Model}
	own := modelUse{path: r.URL.Path, model: c.Model, key: x.caller.key}
	edit, ok := x.askForUsage()
	if !ok || g.rejectsOptions.has(own) {
		return x.send(r, modelapi.Edit{})
	}
	res, err := x.send(r, edit)
	switch {
	case err != nil:
		return nil, err
	case res.StatusCode < 300:
		c.addedUsage = true
		g.acceptsOptions.add(model)
		return res, nil
	case res.StatusCode != http.StatusBadRequest && res.StatusCode != http.StatusUnprocessableEntity:
		return res, nil
	}
	named := x.namesStreamOptions(res)
	if !named && g.acceptsOptions.has(model) {
		return res, nil
	}
	_ = res.Body.Close()
	res, err = x.send(r, modelapi.Edit{})
	if err == nil && res.StatusCode < 300 {
		x.noteRejection(own, named)
	}
	return res, err
}

func (x *exchange) askForUsage() (modelapi.Edit, bool) {
	body, _ := x.prompt.bytes() // if it was dropped, sending fails
	return modelapi.AskForUsage(body)
}

func (x *exchange) noteRejection(use modelUse, named bool) {
	message := "the upstream rejected a request with stream_options but accepted it without them, so this stream's tokens are estimated"
	if named {
		message = "the upstream rejects stream_options, so tokens are estimated for this model's streams"
		x.gateway.rejectsOptions.add(use)
	}
	x.gateway.warn(message, "request_id", x.id, "model", x.redact(use.model))
}

// namesStreamOptions reports whether the error res names the field, with words that it can't have
// taken from the client's request. The body of res can still be read afterwards.
func (x *exchange) namesStreamOptions(res *http.Response) bool {
	raw, _ := io.ReadAll(io.LimitReader(res.Body, maxErrorBody)) // the next reader gets the same error
	res.Body = readCloser{io.MultiReader(bytes.NewReader(raw), res.Body), res.Body}
	text, _ := decompress.Body(raw, res.Header["Content-Encoding"], maxErrorBody)
	prompt, _ := x.prompt.bytes()
	for _, name := range [][]byte{[]byte("stream_options"), []byte("include_usage")} {
		if bytes.Contains(text, name) && !bytes.Contains(prompt, name) {
			return true
		}
	}
	return false
}

// A modelUse is a model at an endpoint, for one API key or for all.
type modelUse struct{ path, model, key string }

// A recentSet remembers hashes of modelUses for streamOptionsMemory. The zero value is empty.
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
	s.expires[hash] = time.Now().Add(streamOptionsMemory)
}

func (s *recentSet) has(use modelUse) bool {
	hash := maphash.Comparable(modelUseSeed, use)
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.expires[hash])
}
