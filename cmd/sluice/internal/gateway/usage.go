package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/overten/sluice/internal/modelapi"
)

// A modelCall is a POST on a route with Usage. It counts as one request, unless its client leaves before
// it is sent. It reserves an estimate of its tokens, and what it settles depends on how far it came:
//
//	state                ended by                             settled
//	not sent yet         anything                             nothing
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

	price  modelapi.Price  // of the route's Usage
	used   modelapi.Usage  // set by countTokens
	source modelapi.Source // of used; "": the model has done nothing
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
	r := x.model.Request
	for m := range x.tokenMeters {
		reserved, _ := x.ticket.Reserved(m.name)
		r = r.Within(m.price.InputTokens(reserved))
	}
	return r
}

// countTokens finds the tokens that the request has used, and notes their units in the ticket and
// in the metrics.
func (x *exchange) countTokens() {
	c := x.model
	var guessed bool
	switch {
	case c.answer != nil:
		if errors.Is(context.Cause(x.ctx), errCeiling) {
			c.answer.Fail()
		}
		c.used, c.source, guessed = c.answer.UsedByKind()
	case x.connected.Load() && x.upstreamStatus == 0 && x.clientLeft():
		c.used, c.source = modelapi.Usage{Input: x.modelRequest().Prompt}, modelapi.Estimated
	}
	if guessed && c.price.Input != c.price.Output {
		c.source = modelapi.Estimated
	}
	if x.ticket.Lease() == nil {
		return
	}
	if c.source == modelapi.Unknown {
		x.gateway.warn("the upstream's response did not report token usage, so the reserved tokens stay counted", "request_id", x.id, "route", x.route.Pattern)
	}
	for m := range x.tokenMeters {
		units := m.price.Units(c.used)
		if c.source == modelapi.Unknown {
			units, _ = x.ticket.Reserved(m.name)
		} else {
			x.ticket.SetMeter(m.name, units)
		}
		if c.source != "" {
			x.gateway.metrics.Settled(m.name, string(c.source), units, c.source != modelapi.Reported)
		}
	}
}

// A readCloser reads from one source and closes another.
type readCloser struct {
	io.Reader
	io.Closer
}
