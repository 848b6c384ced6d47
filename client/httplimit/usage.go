package httplimit

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/modelapi"
)

// SettleUsage counts the tokens of res, the response of a model with OpenAI's or Anthropic's API.
// ctx is that of the request that the handler serves. Call it before you read res.Body, which it
// replaces: the usage is noted as you read, in JSON or in a stream, and nothing is changed or delayed.
//
// If the handler calls the model several times, call SettleUsage for each response. Their tokens add
// up, and the sum is passed on as by [SetMeter].
//
// An error before any output counts no tokens, whatever its status. A stream without usage, such as
// one that you stop reading, counts a token for every 4 bytes of the prompt and of the text that was
// read. That prompt is the one of res.Request.GetBody, or else the one that Config.Usage has read;
// without both, the reservation stands for it. After JSON without usage or a compressed body the
// reservation stays, unless another call reports usage: then that response is estimated too.
//
// Streams of OpenAI's chat have usage only if the request has "stream_options": {"include_usage": true}.
func SettleUsage(ctx context.Context, meter string, res *http.Response) {
	if counted, ok := res.Body.(*usageBody); ok && counted.meter == meter {
		return
	}
	body := &usageBody{meter: meter, settlements: reservingMeter(ctx, meter)}
	if res.StatusCode >= http.StatusMultipleChoices {
		body.note(callUsage{calls: 1})
		return
	}
	body.Answer = modelapi.ReadAnswer(res, body.modelRequest(res.Request), false)
	body.isJSON = strings.Contains(res.Header.Get("Content-Type"), "json")
	body.noteAnswer(false)
	res.Body = body
}

// A usageBody updates the request's sum after each Read, since any may be the last.
type usageBody struct {
	*modelapi.Answer
	meter       string
	settlements []*settlement
	isJSON      bool
	noted       callUsage // what this call has added to the sum
}

func (b *usageBody) Read(p []byte) (_ int, err error) {
	defer func() { b.noteAnswer(err != nil) }()
	return b.Answer.Read(p)
}

func (b *usageBody) noteAnswer(hasEnded bool) {
	tokens, source := b.Used()
	call := callUsage{calls: 1, tokens: int64(tokens)}
	if source == modelapi.Unknown {
		call.unknown, call.tokens = 1, int64(b.Seen())
	} else if source == modelapi.Reported && tokens > 0 {
		call.reported = 1
	}
	if !hasEnded && (!b.isJSON || source != modelapi.Reported) { // a stream reports running totals
		call.pending = 1
	}
	b.note(call)
}

func (b *usageBody) note(now callUsage) {
	if now == b.noted {
		return
	}
	for _, s := range b.settlements {
		s.warnIfLate()
		s.calls.replace(s.ticket, b.meter, b.noted, now)
	}
	b.noted = now
}

// modelRequest returns what is known about sent, the request to the model, which may be nil.
func (b *usageBody) modelRequest(sent *http.Request) modelapi.Request {
	if sent != nil && sent.GetBody != nil {
		if body, err := sent.GetBody(); err == nil {
			defer body.Close()
			data, _ := io.ReadAll(io.LimitReader(body, modelapi.MaxRequest)) // a part will do for an estimate
			return modelapi.ParseRequest(sent.URL.Path, data)
		}
	}
	var most uint32
	for _, s := range b.settlements {
		reserved, _ := s.ticket.Reserved(b.meter)
		if model := s.request.model; model != nil {
			return model.Within(reserved)
		}
		most = max(most, reserved)
	}
	return modelapi.Request{Prompt: most}
}

// A callUsage is what one or more model calls have used.
type callUsage struct {
	calls, tokens     int64
	reported, unknown int64 // how many of the calls have usage, and how many are JSON without it
	pending           int64 // how many may still use more
}

// modelCalls adds up the model calls of a request, which may run concurrently.
type modelCalls struct {
	mu   sync.Mutex
	sums map[string]callUsage // by meter
}

// replace changes a call's share of the sum from before to now, and notes the sum in the ticket.
func (c *modelCalls) replace(ticket *admit.Ticket, meter string, before, now callUsage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sums == nil {
		c.sums = map[string]callUsage{}
	}
	sum := c.sums[meter]
	sum.calls += now.calls - before.calls
	sum.reported += now.reported - before.reported
	sum.unknown += now.unknown - before.unknown
	sum.pending += now.pending - before.pending
	sum.tokens += now.tokens - before.tokens
	c.sums[meter] = sum
	tokens := uint32(min(sum.tokens, admit.MaxCost))
	switch {
	case sum.unknown == 0 || sum.reported > 0:
		ticket.SetMeter(meter, tokens)
	case sum.calls > 1: // after a single call, each key keeps its own reservation
		reserved, _ := ticket.Reserved(meter)
		ticket.SetMeter(meter, max(tokens, reserved))
	}
}

func (c *modelCalls) has(meter string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sums[meter].calls > 0
}

// isPending reports whether the response of a model call is still being read.
func (c *modelCalls) isPending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, sum := range c.sums {
		if sum.pending > 0 {
			return true
		}
	}
	return false
}

// countUnreported notes the tokens of a request of Config.Usage whose handler has reported none,
// because it failed or its client left before the model responded.
func (s *settlement) countUnreported(failed bool) {
	if s.request.model == nil {
		return
	}
	meter, status := s.request.Tokens.Meter, s.writer.HandlerStatus()
	succeeded := status != 0 && status < http.StatusMultipleChoices
	switch {
	case succeeded || s.calls.has(meter) || s.ticket.IsSet(meter):
	case errors.Is(s.httpRequest.Context().Err(), context.Canceled):
		reserved, _ := s.ticket.Reserved(meter)
		s.ticket.SetMeter(meter, s.request.model.Within(reserved).Prompt)
	case status != 0 || failed:
		s.ticket.SetMeter(meter, 0)
	}
}
