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
		c.price, c.limits = m.Price, m.Meters
		return nil
	}
}

func (c *Call) quoteModel() string { return modelapi.Quote(c.caller.Redact(c.model)) }

func invalidRequest(message string) *contract.Error {
	return &contract.Error{Code: contract.InvalidRequest, Message: message}
}

// ModelMeters returns the meters of the call's model.
func (c *Call) ModelMeters() ModelMeters { return c.limits }

// Weighted reports whether the model has a price other than one unit for each token.
func (c *Call) Weighted() bool { return c.price != modelapi.PlainPrice() }
