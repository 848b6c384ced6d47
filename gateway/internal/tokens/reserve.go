package tokens

import (
	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A tokenMeter is a meter that counts the tokens of a request at a price.
type tokenMeter struct {
	name  string
	price modelapi.Price
}

// meters yields the meters that count the call's tokens. A model whose weights are all 0 leaves out
// the weighted meter, so that it can be used even when nothing is left there.
func (c *Call) meters(yield func(tokenMeter) bool) {
	if c.price != (modelapi.Price{}) && !yield(tokenMeter{c.route.Meter, c.price}) {
		return
	}
	for _, name := range [...]string{c.route.PlainMeter, c.limits.Tokens} {
		if name != "" && !yield(tokenMeter{name, modelapi.PlainPrice()}) {
			return
		}
	}
}

// Uses reports whether Reserve adds a meter to the request.
func (c *Call) Uses(meter string) bool {
	for m := range c.meters {
		if m.name == meter {
			return true
		}
	}
	return meter == c.limits.Requests
}

// Reserve adds the call's estimate to req, and one request to the model's meter for those. A free model
// gets no estimate unless a meter counts its tokens without weights.
func (c *Call) Reserve(req *admit.Request) {
	if c.limits.Requests != "" {
		req.Meters = req.Meters.And(client.Meter(c.limits.Requests, 1))
	}
	for m := range c.meters {
		tokens := &admit.Tokens{Meter: m.name, Need: m.price.Need(c.estimate, c.route.MaxAnswerReservation)}
		if tokens.Need.Prompt != c.estimate.KnownPrompt {
			tokens.Unweighted = c.estimate.KnownPrompt
		}
		if req.Tokens == nil {
			req.Tokens = tokens
		} else {
			req.MoreTokens = append(req.MoreTokens, tokens)
		}
	}
}

// CheckReservation returns the error for the client if the prompt that Reserve added to req exceeds a
// limit of the caller's tiers on its own. Such a prompt must not pass even while the gateway fails open.
func (c *Call) CheckReservation(req *admit.Request) *contract.Error {
	for _, tokens := range req.Reservations() {
		for _, tier := range c.caller.Tiers {
			if limit := meterLimit(tier, tokens.Meter); limit > 0 && tokens.Need.Prompt > limit && !tier.Shadow() {
				return new(admit.PromptTooLarge(tokens, limit))
			}
		}
	}
	return nil
}

// meterLimit returns the smallest limit that a tier has for a meter, or 0 if it has none.
func meterLimit(tier *limiter.Tier, meter string) uint32 {
	if m := tier.Meter(meter); m != nil {
		return m.Limit()
	}
	return 0
}
