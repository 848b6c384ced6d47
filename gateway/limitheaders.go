package gateway

import (
	"cmp"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
)

// numbersToShow returns the numbers for the rate-limit headers of a response.
func numbersToShow(r *rules, c *caller, verdict *admit.Verdict) admit.Limits {
	limits := verdict.Limits()
	if r.AlwaysShowLimits && limits.Plain.Limit == 0 {
		limits.Plain.Limit = cmp.Or(c.Tier, r.anonymous.Local).ShownLimit()
	}
	return limits
}

// limitHeaders returns the headers about limits that replace any of the upstream's: those about
// meters, and all limits in the format of api unless that is nil. d is the decision behind limits.
func limitHeaders(api *foreignAPI, limits admit.Limits, d client.Decision, now time.Time) http.Header {
	if api == nil && len(limits.Meters) == 0 {
		return nil
	}
	h := http.Header{}
	for _, m := range limits.Meters {
		m.SetMeter(h, m.Name, m.Origin(now))
	}
	if api != nil {
		api.setLimits(h, limits, d.Windows, now)
	}
	return h
}
