package gateway

import (
	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

// A match is what a request is, and what it would take from which limits.
type match struct {
	caller    caller
	rule      *route.Rule
	preflight bool // it counts against the address's limit of preflights
	limits    route.Limits
	// rejection is the error that the request gets even if its limits allow it. nil: it is forwarded.
	rejection *contract.Error
	exclusion *exclusion // nil unless the request needs something that its plan doesn't include
	// provisional says that the rest of its form may give the request another rule.
	provisional bool

	// These are zero on a plain route.
	api       *foreignAPI
	inspector inspector
	reading   reading
}

// identify finds the request's key, plan and route, and whether it must be rejected whatever is left
// of its limits. It waits for the lookup of a new key.
func identify(in *request) match {
	keepEscapes(in.http.URL)
	rule, plain := in.rules.routes.Match(in.http, in.formMethods)
	hidesKey := in.findHiddenKey(rule.Public && plain)
	m := match{caller: in.rules.callerOf(in), rule: rule}
	m.caller.hidesKey = hidesKey
	m.caller.lookUp(in)
	m.caller.restrictUnknownKey(in.rules, rule)
	if m.preflight = !hidesKey && in.countsAsPreflight(rule); m.preflight {
		m.rule, rule = in.rules.preflightRoute(in.http), &route.Rule{Public: true}
	}
	m.caller.findMaxBody(in.rules)
	m.rejection = m.caller.rejection(in, rule, plain && (m.rule.Respond != nil || canSwapPathKey(in)))
	if m.api = foreignAPIOf(&m); m.api != nil {
		in.grpc = grpcreply.None // its errors have the API's format, whatever the client asks for
	}
	return m
}

// listLimits returns m with the limits of its request, or with the reason why they can't be known.
func listLimits(in *request, m match) match {
	if m.rejection != nil || m.preflight {
		return m
	}
	body, ok := in.body.load()
	if !ok {
		m.rejection = uploadRefusal(errBodyEvicted)
		return m
	}
	m.limits, m.rejection = m.rule.Limits(in.http, body, &m.caller.Caller, in.rules.routeSettings())
	m.caller.judgedByAddress = m.rejection == route.AddressBlocked
	if m.rejection == route.TooExpensive {
		m.reading.denial = &client.Decision{Reason: client.CostExceedsLimit}
	}
	m.exclusion = m.findExclusion(func(meter string) bool { return alwaysUses(in, m.rule, meter) })
	return m
}

// isAccepted reports whether the request is served if its limits allow it, as far as is known yet.
func (m *match) isAccepted() bool {
	return m.rejection == nil && m.exclusion == nil && m.reading.denial == nil && !m.preflight
}

// isServedHere reports whether the request gets the response in its route's Respond.
func (m *match) isServedHere() bool {
	return m.rule.Respond != nil && m.rejection == nil && !m.preflight
}

// unlimited reports whether the request passes without a call of a node.
func (m *match) unlimited(r *rules) bool { return m.rule.Unlimited || r.LimitingOff }

// own returns the caller's limit. Preflights count apart from other requests.
func (m *match) own() route.Limit {
	own := m.caller.Own()
	if m.preflight {
		own.Key = "preflights of " + own.Key
	}
	return own
}

// culprit returns the item that denies the request or would deny it, or nil if that is the caller or
// its organization.
func (m *match) culprit(v *admit.Verdict) *route.Limit { return m.item(v.Culprit) }

// item returns the item that has this index among the keys of the request's call, or nil if that key is
// the caller or its organization.
func (m *match) item(key int) *route.Limit {
	i := key - 1
	if m.caller.Shared.Tier != nil {
		i--
	}
	if i < 0 {
		return nil
	}
	return &m.limits.Items[i]
}
