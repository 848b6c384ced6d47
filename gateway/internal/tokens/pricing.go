package tokens

import (
	"bytes"
	"fmt"
	"net/http"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/limiter/contract"
)

// findPrice sets the model and the price of c, or returns the error for the client. sent is the
// body of r as it was uploaded, and body the same after decoding. whole says that body is complete.
func (c *Call) findPrice(r *http.Request, sent, body []byte, whole bool) *contract.Error {
	switch {
	case !c.buffered:
		return &contract.Error{Code: contract.PayloadTooLarge, Message: fmt.Sprintf(
			"The body is larger than %d MiB, so its model can't be determined. Please send a smaller request.", modelapi.MaxRequest>>20)}
	case !whole, modelapi.BeginsAsObject(sent) && !bytes.Equal(sent, body): // many servers ignore Content-Encoding
		return invalidRequest("The body can't be decompressed, or expands too much, so its model can't be determined. Please send it without Content-Encoding.")
	}
	name, e := modelapi.ModelOf(r, body)
	if e != nil {
		return invalidRequest(e.Message)
	}
	c.model = name
	prices, tier := c.route.Prices, c.caller.Tiers[0].Name()
	switch m := prices.find(name); {
	case m == nil:
		return &contract.Error{Code: contract.NotFound, Message: fmt.Sprintf("The model %s is not available. %s", c.quoteModel(), prices.advice(tier))}
	case !m.IsFor(tier):
		return &contract.Error{Code: contract.Forbidden, Message: fmt.Sprintf(
			"The tier of %s may not use the model %s. %s", c.caller.TierOwner, c.quoteModel(), prices.advice(tier))}
	default:
		return c.applyPrices(m, body)
	}
}

// applyPrices gives c the prices of m, or returns the error for the client if the request asks for a
// surcharge that has no price.
func (c *Call) applyPrices(m *Model, body []byte) *contract.Error {
	surcharges, e := modelapi.SurchargesOf(body, c.estimate)
	if e != nil {
		return invalidRequest(e.Message)
	}
	for _, s := range surcharges {
		if _, priced := m.Surcharges[s]; !priced && s.NeedsPrice() {
			c.warn("rejected a request that asks for a surcharge without a price: to sell it, add this field to the model's entry in models",
				"model", m.Name, "field", s.Field)
			return invalidRequest(fmt.Sprintf("The model %s is not available with %s. Please remove that from the request.", c.quoteModel(), c.describe(s)))
		}
	}
	c.entry, c.surcharges = m, surcharges
	c.price, c.limits = m.Surcharges.Apply(m.Price, surcharges), m.Meters
	return nil
}

// describe returns s as the API's client knows it.
func (c *Call) describe(s modelapi.Surcharge) string {
	switch s.Field {
	case modelapi.CacheWrite1h:
		return `the ttl "1h" in cache_control`
	case modelapi.Tools:
		return "the tool " + s.Value
	}
	return "the " + s.Field + " " + modelapi.Quote(c.caller.Redact(s.Value))
}

func (c *Call) quoteModel() string { return modelapi.Quote(c.caller.Redact(c.model)) }

func invalidRequest(message string) *contract.Error {
	return &contract.Error{Code: contract.InvalidRequest, Message: message}
}

// ModelMeters returns the meters of the call's model.
func (c *Call) ModelMeters() ModelMeters { return c.limits }

// Weighted reports whether the model has a price other than one unit for each token.
func (c *Call) Weighted() bool { return c.price != modelapi.PlainPrice() }
