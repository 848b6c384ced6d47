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

// corsHeaders has the values that an outer CORS middleware set before the request was checked.
type corsHeaders struct {
	enabled                           bool
	origin, credentials, expose, vary []string
	room                              [5]string // for Access-Control-Expose-Headers: the API's list, Exposed and one meter
}

// KeepReadable makes the rate limit headers readable for the origin that the final response allows,
// if there is one. Call it before the handler runs.
func (w *Writer) KeepReadable() {
	h := w.Header()
	w.cors = corsHeaders{
		enabled: true, origin: h[allowOrigin], credentials: h[allowCredentials], expose: h[exposeHeaders], vary: h["Vary"],
	}
}

func (w *Writer) completeCORS(h http.Header) {
	c := &w.cors
	if w.informed && len(c.origin) > 0 && len(h[allowOrigin]) == 0 {
		// httputil.ReverseProxy clears all headers after an informational response.
		h[allowOrigin], h[allowCredentials] = c.origin, c.credentials
		h[exposeHeaders], h["Vary"] = slices.Concat(c.expose, h[exposeHeaders]), slices.Concat(c.vary, h["Vary"])
	}
	if !c.enabled || len(h[allowOrigin]) == 0 {
		return
	}
	values := append(c.room[:0], h[exposeHeaders]...)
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
