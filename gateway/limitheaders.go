package gateway

import (
	"cmp"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
)

// shownLimits returns the limits that responses show as long as no decision is known, by the tiers that calls name. The entry ""
// has that of the default tier, or of the first if there is no default. Without a policy file no limit is known.
func shownLimits(p *policy.Policy, anonymous config.AnonymousTier) map[string]uint32 {
	if p.BuiltIn() {
		return nil
	}
	limits := map[string]uint32{
		"": cmp.Or(p.DefaultTier(), p.Tiers()[0]).ShownLimit(), anonymous.Local.Name(): anonymous.Local.ShownLimit(),
	}
	for _, t := range p.Tiers() {
		limits[t.Name()] = t.ShownLimit()
	}
	return limits
}

// numbersToShow returns the numbers for the rate-limit headers of a response.
func numbersToShow(r *rules, m *match, verdict *admit.Verdict, now time.Time) admit.Limits {
	c, known := &m.caller, r.known
	limit := r.limits[c.TierName]
	if c.countedHere || c.IsKnown() && c.Tier != nil { // it may have limits instead of one of the policy's tiers
		limit = c.Tier.ShownLimit()
	}
	if c.IsUnverified() || c.judgedByAddress { // a flood of invented keys must not push out the numbers of customers
		known = nil
	}
	if len(m.limits.Items) > 0 && verdict.Decided { // the numbers may be those of an item, and say nothing about other requests
		known = nil
	}
	own := m.own()
	limits := known.Limits(own.Key, own.Organization, limit, verdict, now)
	if verdict.Reason == client.KeySuspended && limits.Plain.Limit == 0 { // the gateway has denied it without a call
		limits.Plain.Limit, limits.Requests.Limit = limit, limit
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
