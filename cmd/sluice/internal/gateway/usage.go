package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/overten/sluice/internal/modelapi"
)

// A modelCall is a POST on a route with Usage. It counts as one request in any case. It reserves an
// estimate of its tokens, and what it settles depends on how far it came:
//
//	state                ended by                             settled
//	no response yet      an error of the upstream or gateway  nothing
//	                     the client                           the prompt
//	no output yet        an error of the upstream or gateway  nothing
//	JSON has begun       anything else                        its usage; without one the reservation stays
//	a stream has begun   anything else                        its usage, and an estimate of what that lacks
type modelCall struct {
	modelapi.Request
	size       int              // bytes in the exchange's prompt buffer
	buffered   bool             // that is the whole body; otherwise the rest passes like any upload
	addedUsage bool             // the gateway asked for the usage of a stream, which the client must not see
	answer     *modelapi.Answer // nil until a successful response has begun
}

// send calls the upstream with a copy of r that has the edited prompt as its body.
func (x *exchange) send(r *http.Request, edit modelapi.Edit) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Del("Expect")
	r.Body, r.ContentLength, r.TransferEncoding, r.Trailer = http.NoBody, int64(edit.Len(x.model.size)), nil, nil
	if r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(x.prompt.open(edit)), nil }
		r.Body, _ = r.GetBody()
	}
	return x.gateway.transport.RoundTrip(r)
}

// watchAnswer begins to count the tokens of a successful response.
func (x *exchange) watchAnswer(res *http.Response) {
	x.model.answer = modelapi.ReadAnswer(res, x.modelRequest(), x.model.addedUsage)
}

// modelRequest returns the request's estimate, with an unreadable prompt as large as its reservation.
func (x *exchange) modelRequest() modelapi.Request {
	reserved, _ := x.ticket.Reserved(x.route.Usage)
	return x.model.Within(reserved)
}

// countTokens notes the tokens to settle in the ticket and in the metrics.
func (x *exchange) countTokens() {
	c, meter := x.model, x.route.Usage
	tokens, source := x.modelRequest().Prompt, modelapi.Estimated
	switch {
	case c.answer != nil:
		if errors.Is(context.Cause(x.ctx), errCeiling) {
			c.answer.Fail()
		}
		tokens, source = c.answer.Used()
	case x.ctx == nil || x.upstreamStatus != 0 || !x.clientLeft():
		x.ticket.SetMeter(meter, 0)
		return
	}
	if source == modelapi.Unknown {
		tokens, _ = x.ticket.Reserved(meter)
		x.gateway.warn("the upstream's answer has no usage: what was reserved stays counted", "request_id", x.id, "route", x.route.Pattern)
	} else {
		x.ticket.SetMeter(meter, tokens)
	}
	x.gateway.metrics.Settled(meter, string(source), tokens, source != modelapi.Reported)
}

// A readCloser reads from one source and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}
