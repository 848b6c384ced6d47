package reply

import (
	"net/http"
	"slices"

	"github.com/overten/sluice/limiter/contract"
)

const (
	allowOrigin      = "Access-Control-Allow-Origin"
	allowCredentials = "Access-Control-Allow-Credentials"
	exposeHeaders    = "Access-Control-Expose-Headers"
)

// Exposed lists the headers that scripts in browsers may read on any response, in the format of
// Access-Control-Expose-Headers.
const Exposed = contract.HeaderLimit + ", " + contract.HeaderRemaining + ", " + contract.HeaderReset + ", " +
	contract.HeaderRetryAfter + ", " + contract.HeaderRequestID + ", " + contract.HeaderShouldRetry

// corsHeaders is the state of KeepReadable. Its pointers stay nil unless a response allows an origin,
// so that other requests don't pay for the memory.
type corsHeaders struct {
	enabled bool
	outer   *outerCORS
	room    *[5]string // for Access-Control-Expose-Headers: the API's list, Exposed and one meter
}

// outerCORS has the values that an outer CORS middleware set before the request was checked.
type outerCORS struct{ origin, credentials, expose, vary []string }

// KeepReadable makes the rate limit headers readable for the origin that the final response allows,
// if there is one. Call it before the handler runs.
func (w *Writer) KeepReadable() {
	w.cors = corsHeaders{enabled: true}
	if h := w.Header(); len(h[allowOrigin]) > 0 {
		w.cors.outer = &outerCORS{origin: h[allowOrigin], credentials: h[allowCredentials], expose: h[exposeHeaders], vary: h["Vary"]}
	}
}

func (w *Writer) completeCORS(h http.Header) {
	c := &w.cors
	if outer := c.outer; w.informed && outer != nil && len(h[allowOrigin]) == 0 {
		// httputil.ReverseProxy clears all headers after an informational response.
		h[allowOrigin], h[allowCredentials] = outer.origin, outer.credentials
		h[exposeHeaders], h["Vary"] = slices.Concat(outer.expose, h[exposeHeaders]), slices.Concat(outer.vary, h["Vary"])
	}
	if !c.enabled || len(h[allowOrigin]) == 0 {
		return
	}
	if c.room == nil {
		c.room = new([5]string)
	}
	values := c.room[:0]
	values = append(values, h[exposeHeaders]...)
	if !slices.Contains(values, Exposed) {
		values = append(values, Exposed)
	}
	for _, f := range w.required {
		switch f.name {
		case limitField, remainingField, resetField, contract.HeaderRequestID:
		default: // a meter's header
			if !slices.Contains(values, f.name) {
				values = append(values, f.name)
			}
		}
	}
	h[exposeHeaders] = values
}
