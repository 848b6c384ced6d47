package gateway

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/overten/sluice/internal/admit"
	"github.com/overten/sluice/internal/modelapi"
	"github.com/overten/sluice/limiter/contract"
)

// priced reports whether the request must name a model of the price list.
func (x *exchange) priced() bool { return x.route.Usage != "" && len(x.rules.prices) > 0 }

// unpricedMethod returns an error if a request on a priced route is no POST but could still reach
// a model: through a WebSocket, with a body, or at an upstream that takes the method from a header.
func (x *exchange) unpricedMethod() *contract.Error {
	r := x.request
	if !x.priced() || r.ContentLength == 0 && r.Header.Get("Upgrade") == "" && len(methodOverrides(r.Header)) == 0 {
		return nil
	}
	return invalidRequest("This endpoint can price only a POST, and no WebSocket or other method with a body. Please send a POST.")
}

// findPrice sets the model and the price of c, or returns the error for the client. sent is the
// body as it was uploaded, and body the same after decoding. whole says that body is complete.
func (x *exchange) findPrice(c *modelCall, sent, body []byte, whole bool) *contract.Error {
	switch {
	case !c.buffered:
		return &contract.Error{Code: contract.PayloadTooLarge, Message: fmt.Sprintf(
			"The body is larger than %d MiB, so its model can't be determined. Please send a smaller request.", modelapi.MaxRequest>>20)}
	case !whole, modelapi.BeginsAsObject(sent) && !bytes.Equal(sent, body): // many servers ignore Content-Encoding
		return invalidRequest("The body can't be decompressed, or expands too much, so its model can't be determined. Please send it without Content-Encoding.")
	}
	name, e := modelapi.ModelOf(x.request, body)
	if e != nil {
		return invalidRequest(e.Message)
	}
	x.modelName = name
	switch m := x.rules.prices.find(name); {
	case m == nil:
		return &contract.Error{Code: contract.NotFound, Message: fmt.Sprintf("The model %s is not available. %s", x.quoteModel(), x.modelAdvice())}
	case !m.isFor(x.caller.tier.Name()):
		return &contract.Error{Code: contract.Forbidden, Message: fmt.Sprintf(
			"The tier of %s may not use the model %s. %s", x.caller.tierOwner(), x.quoteModel(), x.modelAdvice())}
	default:
		c.price = m.Price
		return nil
	}
}

func (x *exchange) quoteModel() string { return modelapi.Quote(x.redact(x.modelName)) }

func invalidRequest(message string) *contract.Error {
	return &contract.Error{Code: contract.InvalidRequest, Message: message}
}

// maxAdvisedModels is how many models an error lists.
const maxAdvisedModels = 10

// modelAdvice returns a sentence with the models that the caller may use.
func (x *exchange) modelAdvice() string {
	var names []string
	for i := range x.rules.Models {
		switch m := &x.rules.Models[i]; {
		case !m.isFor(x.caller.tier.Name()) || m.Name == "*":
		case len(names) == maxAdvisedModels:
			return "Please use another model, such as " + strings.Join(names, ", ") + "."
		default:
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return "Please check the model's name, and which models your plan includes."
	}
	return "Please use one of these: " + strings.Join(names, ", ") + "."
}

// A tokenMeter is a meter that counts the tokens of a request at a price.
type tokenMeter struct {
	name  string
	price modelapi.Price
}

// tokenMeters yields the meters that count the tokens of x.model. A model whose weights are all 0
// leaves out the weighted meter, so that it can be used even when nothing is left there.
func (x *exchange) tokenMeters(yield func(tokenMeter) bool) {
	if x.model.price != (modelapi.Price{}) && !yield(tokenMeter{x.route.Usage, x.model.price}) {
		return
	}
	if x.route.PlainUsage != "" {
		yield(tokenMeter{x.route.PlainUsage, modelapi.PlainPrice()})
	}
}

// reserveTokens adds the estimate of x.model to req.
func (x *exchange) reserveTokens(req *admit.Request) {
	for m := range x.tokenMeters {
		tokens := &admit.Tokens{Meter: m.name, Need: m.price.Need(x.model.Request, x.route.MaxAnswerReservation)}
		if tokens.Need.Prompt != x.model.KnownPrompt {
			tokens.Unweighted = x.model.KnownPrompt
		}
		for _, tier := range x.caller.tiers() {
			tokens.Limits = append(tokens.Limits, meterLimit(tier, m.name))
		}
		if req.Tokens == nil {
			req.Tokens = tokens
		} else {
			req.MoreTokens = tokens
		}
	}
}

// weightNote returns what to add to the message of a denial by this meter, or "".
func (x *exchange) weightNote(meter string) string {
	if x.model == nil || meter != x.route.Usage || x.model.price == modelapi.PlainPrice() {
		return ""
	}
	return " These numbers are tokens weighted by the price of each model."
}

// setTokenHeaders sets the API's headers about tokens. Clients compare them with real tokens, so a
// plain meter wins over a weighted one.
func (x *exchange) setTokenHeaders(h http.Header, meters []admit.MeterLimit, now time.Time) {
	name := cmp.Or(x.route.PlainUsage, x.route.Usage, "tokens")
	for _, m := range meters {
		if m.Name == name {
			x.route.API.SetLimit(h, "tokens", m.Limit, m.Remaining, m.Reset, m.Origin(now))
		}
	}
}
