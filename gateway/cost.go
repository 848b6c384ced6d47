package gateway

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/overten/sluice/limiter"
)

// readCost removes the route's CostHeader from h, the upstream's header or trailer, and notes its last value in the
// ticket as the request's real cost. If the value is no whole number from 0 to limiter.MaxCost, it logs a warning and
// notes nothing. h may be nil or lack the header. For a route without CostHeader it does nothing. The cost is settled later, by
// settle.
func (x *exchange) readCost(h http.Header) {
	name := http.CanonicalHeaderKey(x.route.CostHeader)
	values := h[name]
	delete(h, name)
	if len(values) == 0 { // also of a trailer that is announced and has not come yet
		return
	}
	value := strings.TrimSpace(values[len(values)-1])
	units, err := strconv.ParseUint(value, 10, 32)
	if err != nil || units > uint64(limiter.MaxCost) {
		x.gateway.warn("the upstream reported a cost that is not a whole number from 0 to 1000000000, so the reserved cost stays counted",
			"request_id", x.id, "header", x.route.CostHeader, "value", x.redact(value[:min(len(value), 40)]))
		return
	}
	x.ticket.SetCost(uint32(units))
}
