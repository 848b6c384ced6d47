package tokens

import (
	"net/http"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/modelapi"
)

// Watch wraps the body of res, a successful response, so that reading it counts its tokens. ticket
// holds the call's reservation, and is nil if there is none.
func (c *Call) Watch(res *http.Response, ticket *admit.Ticket) {
	c.answer = modelapi.ReadAnswer(res, c.estimateWithin(ticket), c.addedUsage)
}

// Complete reports whether the count is final, although the response may not have been read to its
// end. It may wait a moment for more of the response.
func (c *Call) Complete() bool { return c.answer != nil && c.answer.Complete() }

// estimateWithin returns the call's estimate, with an unreadable prompt as large as its reservation.
func (c *Call) estimateWithin(ticket *admit.Ticket) modelapi.Request {
	r := c.estimate
	for m := range c.meters {
		reserved, _ := ticket.Reserved(m.name)
		r = r.Within(m.price.InputTokens(reserved))
	}
	return r
}

// An Ending says how a call was cut short. It is zero if neither happened.
type Ending struct {
	TimedOut bool // the gateway gave up waiting for the upstream
	// Abandoned is set if the client left before the response began, but after the upstream may have
	// received the request.
	Abandoned bool
}

// Count finds the tokens that the call has used, and notes their units in the ticket and in the
// metrics. Call it once, before the ticket is settled. ticket may be nil.
func (c *Call) Count(ticket *admit.Ticket, end Ending) {
	c.findUsage(ticket, end)
	if ticket.Lease() == nil {
		return
	}
	if c.source == modelapi.Unknown {
		c.warn("the upstream's response did not report token usage, so the reserved tokens stay counted", "route", c.route.Pattern)
	}
	for m := range c.meters {
		units := m.price.Units(c.used, c.extras)
		if c.source == modelapi.Unknown {
			units, _ = ticket.Reserved(m.name)
		} else {
			ticket.SetMeter(m.name, units)
		}
		if c.source != "" {
			c.accountant.hooks.Settled(m.name, string(c.source), units, c.source != modelapi.Reported)
		}
	}
}

func (c *Call) findUsage(ticket *admit.Ticket, end Ending) {
	var guessed bool
	switch {
	case c.answer != nil:
		if end.TimedOut {
			c.answer.Fail()
		}
		c.used, c.source, guessed = c.answer.UsedByKind()
		if c.extras = c.answer.Extras(); c.entry != nil {
			c.price = c.entry.Surcharges.Apply(c.entry.Price, c.entry.Surcharges.Served(c.surcharges, c.extras))
		}
	case end.Abandoned:
		c.used, c.source = modelapi.Usage{Input: c.estimateWithin(ticket).Prompt}, modelapi.Estimated
	}
	if guessed && c.price.Input != c.price.Output {
		c.source = modelapi.Estimated
	}
}

// A Report describes a call for the access log, and has the names of that log's fields.
type Report struct {
	// Model is the client's text, so it may contain an API key. Without a price list it is cut short.
	Model          string          `json:"model,omitempty"`
	Tokens         *modelapi.Usage `json:"tokens,omitempty"`          // nil: none were used, or they are unknown
	WeightedTokens *uint32         `json:"weighted_tokens,omitempty"` // nil without Tokens or a price list
	Estimated      bool            `json:"estimated"`
	modelapi.Extras
}

// Report returns the call's model, even if the call was rejected, and what Count has found.
func (c *Call) Report() Report {
	r := Report{Model: c.model, Estimated: c.source != "" && c.source != modelapi.Reported}
	if c.source == "" || c.source == modelapi.Unknown {
		return r
	}
	r.Tokens, r.Extras = &c.used, c.extras
	if c.route.Prices != nil {
		r.WeightedTokens = new(c.price.Units(c.used, c.extras))
	}
	return r
}
