package httplimit

import (
	"context"
	"io"
	"maps"
	"net/http"

	"github.com/overten/sluice/internal/modelapi"
)

// SettleUsage counts the tokens of res, the response of a model with OpenAI's or Anthropic's API, as [SetMeter] does.
// ctx is that of the request that the handler serves. Call it before you read res.Body, which it replaces: the usage
// is noted as you read, in JSON or in a stream, and nothing is changed or delayed.
//
// An error status counts no tokens. Of JSON without a usage, and of a compressed body, the reservation stays. A stream
// without a usage, as one that you stop reading, counts a token for every 4 bytes of the prompt and of the text that was
// read. If res.Request has no GetBody, as in a reverse proxy, the reservation stands for the prompt. Streams of OpenAI's
// chat only have a usage if the request has "stream_options": {"include_usage": true}.
func SettleUsage(ctx context.Context, meter string, res *http.Response) {
	if res.StatusCode >= http.StatusMultipleChoices {
		SetMeter(ctx, meter, 0)
		return
	}
	answer := modelapi.ReadAnswer(res, modelRequest(ctx, meter, res.Request), false)
	body := &usageBody{answer, func(tokens uint32) { SetMeter(ctx, meter, tokens) }}
	body.note()
	res.Body = body
}

// modelRequest returns what is needed to estimate the tokens of r, the request to a model. It parses a copy of the body,
// from r.GetBody, and leaves r.Body alone. If r is nil or gives no copy, the result has only a Prompt: the most tokens that
// a middleware has reserved of meter for the request of ctx, or 0.
func modelRequest(ctx context.Context, meter string, r *http.Request) modelapi.Request {
	if r != nil && r.GetBody != nil {
		if body, err := r.GetBody(); err == nil {
			defer body.Close()
			data, _ := io.ReadAll(io.LimitReader(body, modelapi.MaxRequest)) // a part will do for an estimate
			return modelapi.ParseRequest(r.URL.Path, data)
		}
	}
	var reserved uint32
	for s := settlementOf(ctx); s != nil; s = settlementOf(s.outer) {
		reserved = max(reserved, maps.Collect(s.reserved.All())[meter])
	}
	return modelapi.Request{Prompt: reserved}
}

// A usageBody tells set the tokens after each Read, since any may be the last.
type usageBody struct {
	*modelapi.Answer
	set func(tokens uint32)
}

func (b *usageBody) Read(p []byte) (int, error) {
	defer b.note()
	return b.Answer.Read(p)
}

func (b *usageBody) note() {
	if tokens, source := b.Used(); source != modelapi.Unknown {
		b.set(tokens)
	}
}
