package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/internal/modelapi"
)

// A modelCall is a POST on a route with Usage. It takes one request in any case. Of the meter it reserves an estimate,
// and settles what depends on how far it came:
//
//	state                      ended by                              settled
//	reserved, perhaps repeated the upstream: unreachable, or no 2xx  nothing
//	                           the client, or the ceiling            the prompt
//	a body has begun           anybody                               its usage; without one the reservation stays
//	a stream has begun         anybody                               its last usage, or else the prompt; and the text since
type modelCall struct {
	modelapi.Request
	reserved   uint32
	size       int              // bytes in the exchange's prompt buffer
	buffered   bool             // that is the whole body; otherwise the rest passes like any upload
	partial    bool             // the gateway could not read all of the prompt, which then counts as much as is reserved
	addedUsage bool             // the gateway asked for the usage of a stream, which the client must not see
	answer     *modelapi.Answer // nil until a successful response has begun
}

// capAt lowers the reservation to half of a window's limit, and reports whether it did. A larger one would starve while the
// key's smaller requests keep the window from emptying. limit is in tokens; 0 means none, and changes nothing. At least 1
// stays reserved. If c is partial, c.Prompt is lowered too.
func (c *modelCall) capAt(limit uint32) bool {
	half := max(limit/2, 1)
	if limit == 0 || c.reserved <= half {
		return false
	}
	if c.reserved = half; c.partial {
		c.Prompt = half
	}
	return true
}

// capBy lowers c.reserved to half of the smallest limit that the nodes' answer has for the meter of this name, and reports
// whether it did. The gateway's policy may lack that limit. A lease that was already granted does not change.
func (c *modelCall) capBy(answer client.AllGrant, meter string) (lowered bool) {
	for _, g := range answer.Each {
		state := g.Decision.Meters[meter]
		lowered = c.capAt(state.Limit) || lowered
		for _, w := range state.Windows {
			lowered = c.capAt(w.Limit) || lowered
		}
	}
	return lowered
}

// callModel sends r to the upstream with the buffered prompt as its body. For a stream of OpenAI that lacks a
// usage it asks for one, and sets x.model.addedUsage. If the upstream answers that with 400 or 422, it sends the client's own
// body instead; if this succeeds, later requests for the model do not ask. The caller must close the response's body.
func (x *exchange) callModel(r *http.Request) (*http.Response, error) {
	c, g := x.model, x.gateway
	edit, asks := x.askForUsage()
	res, err := x.send(r, edit)
	if !asks || err != nil || res.StatusCode != http.StatusBadRequest && res.StatusCode != http.StatusUnprocessableEntity {
		c.addedUsage = asks
		return res, err
	}
	_ = res.Body.Close()
	if res, err = x.send(r, modelapi.Edit{}); err == nil && res.StatusCode < 300 {
		if g.modelsRefused.Add(1)%maxRefusingModels == 0 {
			g.withoutUsage.Clear()
		}
		g.withoutUsage.Store(c.Model, true)
		g.warn("the upstream refuses stream_options: the tokens of this model's streams are estimated from now on",
			"request_id", x.id, "model", x.redact(c.Model))
	}
	return res, err
}

// askForUsage returns the edit that makes the upstream report the usage of a stream, and false if
// the prompt is to be sent unchanged.
func (x *exchange) askForUsage() (modelapi.Edit, bool) {
	if _, refused := x.gateway.withoutUsage.Load(x.model.Model); refused || !x.model.LacksUsage || x.route.API != modelapi.OpenAI {
		return modelapi.Edit{}, false
	}
	body, _ := x.prompt.bytes() // if it was dropped, sending fails
	return modelapi.AskForUsage(body)
}

// maxRefusingModels bounds Gateway.withoutUsage, as some servers accept any name for their model.
const maxRefusingModels = 1000

// send calls the upstream with a copy of r that has the edited prompt. It makes one round trip, for which x.attempts starts at 0
// again, and returns when the response's header has come. The caller must close the response's body.
func (x *exchange) send(r *http.Request, edit modelapi.Edit) (*http.Response, error) {
	x.attempts = 0
	r = r.Clone(r.Context())
	r.Header.Del("Expect")
	r.Body, r.ContentLength, r.TransferEncoding, r.Trailer = http.NoBody, int64(edit.Len(x.model.size)), nil, nil
	if r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(x.prompt.open(edit)), nil }
		r.Body, _ = r.GetBody()
	}
	return x.gateway.transport.RoundTrip(r)
}

// countTokens tells the middleware how many tokens of the route's Usage to settle, and counts them in the metrics. After a
// successful response has begun, that is what the answer has used; if that is unknown, the reservation stays. If the client or
// the ceiling ended the call before any response, it is the prompt. Otherwise it is 0. Call it once, before httplimit.Settle.
// x.model must not be nil.
func (x *exchange) countTokens() {
	c, meter := x.model, x.route.Usage
	tokens, source := c.Prompt, modelapi.Estimated
	switch {
	case c.answer != nil:
		tokens, source = c.answer.Used()
	case x.ctx == nil || x.upstreamStatus != 0 || !x.clientLeft() && !errors.Is(context.Cause(x.ctx), errCeiling):
		httplimit.SetMeter(x.request.Context(), meter, 0)
		return
	}
	if source == modelapi.Unknown {
		tokens = c.reserved
		x.gateway.warn("the upstream's answer has no usage: what was reserved stays counted", "request_id", x.id, "route", x.route.Pattern)
	} else {
		httplimit.SetMeter(x.request.Context(), meter, tokens)
	}
	x.gateway.metrics.Settled(meter, string(source), tokens, source != modelapi.Reported)
}

// A readCloser reads from one source and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}
