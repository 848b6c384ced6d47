package gateway

import (
	"errors"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
)

// A decision says whether a request's limits allow it.
type decision struct {
	verdict   admit.Verdict
	asked     bool // the verdict is about the request's own limits, and comes from the nodes or stands in for theirs
	undecided bool // the nodes were asked, and did not decide

	// For the access log and for templates.
	wouldDeny             *client.WouldDeny
	deniedBy, wouldDenyBy *denial
}

// ask decides whether the limits of m allow its request, and puts what the request then holds on the
// bill. It also returns m with what the nodes have added to the gateway's own knowledge: without a
// policy file, that may be another tier, a limit on the body or that the caller is a visitor.
func ask(in *request, m match, b *bill) (match, decision) {
	q := inquiry{in: in, match: m, bill: b}
	verdict := q.decide()
	if !q.caller.Anonymous && isWrongKey(&verdict) || q.hasWrongKey() {
		verdict = q.limitWrongKey(verdict)
	}
	q.conclude(&verdict)
	return q.match, q.result
}

// An inquiry is the work of ask.
type inquiry struct {
	in *request
	match
	bill   *bill
	result decision
}

// decide returns the verdict about the request. The gateway itself decides about wrong keys, keys that
// their lookup rejects, blocked addresses, what a plan doesn't include, unlimited routes and preflights.
func (q *inquiry) decide() admit.Verdict {
	req, c, rules := q.limiterRequest(), &q.caller, q.in.rules
	req.Explain = q.needsEveryWindow(&req)
	switch denial := c.lookupDenial(); {
	case denial != client.NotDenied:
		c.shareSuspension(q.in)
		return deny(&req, denial)
	case q.hasWrongKey() && !c.Anonymous:
		return deny(&req, client.Reason(c.Refusal()))
	case c.judgedByAddress:
		return deny(&req, client.KeySuspended)
	case q.exclusion != nil:
		return q.exclusion.verdict(&req)
	case q.hasWrongKey(), q.awaitsChallenge():
		return admit.Local(&req, client.Decision{Allowed: true}) // the rejection applies
	case q.preflight:
		return q.countPreflight(&req)
	case q.needsNodesStatus():
		return q.askForStatus(&req)
	case q.unlimited(rules):
		return admit.Local(&req, client.Decision{Allowed: true})
	}
	begun := time.Now()
	verdict := q.count(req)
	q.in.gateway.metrics.Decided(time.Since(begun))
	return q.interpret(&req, verdict)
}

// deny returns the gateway's own verdict that req may not pass.
func deny(req *admit.Request, reason client.Reason) admit.Verdict {
	return admit.Local(req, client.Decision{Reason: reason, Exactness: client.Exact})
}

// count takes req from its limits: on the nodes, or here if it is an address that they can't count.
func (q *inquiry) count(req admit.Request) (verdict admit.Verdict) {
	switch {
	case q.reading.denial != nil:
		verdict = admit.Local(&req, *q.reading.denial)
	case q.mayBeVisitor():
		verdict = q.askAboutPossibleVisitor(req)
	case !q.caller.countedHere:
		verdict = q.askNodes(req)
	}
	if q.caller.countedHere || q.nodesCannotCount(verdict.Reason, verdict.Err) {
		q.caller.countedHere = true
		verdict = admit.Local(&req, q.in.rules.addresses.take(req.Key, limiter.Cost(max(req.Cost, 1)), time.Now()))
	}
	return verdict
}

// interpret applies the rules that depend on the result of count.
func (q *inquiry) interpret(req *admit.Request, verdict admit.Verdict) admit.Verdict {
	if verdict.Allowed && !verdict.Decided && q.rejection == nil && q.inspector != nil {
		q.rejection = q.inspector.checkReservation(*req)
	}
	q.applyNodesMaxBody(&verdict.Decision)
	q.result.asked, q.result.undecided = true, !verdict.Decided
	if q.caller.IsUnverified() {
		verdict = q.caller.fallbackVerdict(req, verdict)
	}
	if q.caller.IsLookedUp() && verdict.Reason == client.KeyUnknown {
		q.in.gateway.warn("the nodes rejected a key that this gateway looked up successfully: give the nodes a policy with the same key_lookup settings",
			"request_id", q.in.id)
	}
	q.result.wouldDeny = verdict.WouldDeny
	return verdict
}

// conclude makes verdict the result.
func (q *inquiry) conclude(verdict *admit.Verdict) {
	q.result.verdict = *verdict
	if q.in.gateway.accessLog != nil || len(q.in.rules.Responses) > 0 {
		q.result.deniedBy, q.result.wouldDenyBy = q.describeDenial(q.in.rules, verdict)
	}
}

// limiterRequest returns the call for the request's limits. A request that is rejected anyway takes
// one unit and no slot.
func (q *inquiry) limiterRequest() admit.Request {
	rules := q.in.rules
	if q.rejection != nil || q.preflight || q.unlimited(rules) {
		q.limits = route.OneUnit(&q.caller.Caller)
		q.limits.Own = q.own()
		return callFor(&q.limits, rules)
	}
	req := callFor(&q.limits, rules)
	req.Charge = rules.Charge
	if q.inspector != nil {
		req = q.inspector.reserve(req)
	} else if !req.NeedsLease() && q.rule.Respond == nil && (q.provisional || q.in.gateway.upstreamFails.Load()) { // a plain check can't be refunded
		req.Reserve, q.bill.precaution = true, true
	}
	for i := range q.limits.Items {
		if item := &q.limits.Items[i]; i == 0 && q.caller.Visitor { // the address pays what it would pay without a key
			req.Also = append(req.Also, client.CheckRequest{Key: item.Key, Tier: item.TierName})
		} else {
			addItem(&req, item)
		}
	}
	return req
}

// callFor returns a call for the limits of the caller and its organization, without the items.
func callFor(l *route.Limits, r *rules) admit.Request {
	req := admit.Request{
		Key: l.Own.Key, Tier: l.Own.TierName, Organization: l.Own.Organization, Quota: quotaOf(l.Own.Tier),
		Cost: l.Cost, Meters: client.MetersOf(l.Meters), Run: l.Run, Lockout: r.OnDenial,
		Reserve: l.Estimated || len(l.EstimatedMeters) > 0, EstimatedCost: l.Estimated, EstimatedMeters: client.MetersOf(l.EstimatedMeters),
	}
	if l.Shared.Tier != nil {
		req.Also = []client.CheckRequest{checkOf(l.Shared)}
	}
	return req
}

// addItem makes req count for the item too. req must have its final cost.
func addItem(req *admit.Request, item *route.Limit) {
	check := client.CheckRequest{Key: item.Key, Tier: item.TierName}
	if req.Cost == 0 { // the route counts only in meters, but the item's windows must still count the request
		check.Cost = client.Cost(1)
	}
	if item.Tier.Concurrent() == 0 || item.Tier.UnlimitedRuns() {
		req.WithoutSlot = append(req.WithoutSlot, len(req.Also))
	}
	req.Also = append(req.Also, check)
}

// checkOf returns a check of a customer's limit, without a cost.
func checkOf(l route.Limit) client.CheckRequest {
	return client.CheckRequest{Key: l.Key, Tier: l.TierName, Organization: l.Organization, Quota: quotaOf(l.Tier)}
}

// peekAt returns a check of a customer's limit that takes nothing.
func peekAt(l route.Limit) client.CheckRequest {
	check := checkOf(l)
	check.Cost = client.Cost(0)
	return check
}

// quotaOf returns the quota to send to the nodes with the name of tier, which may be nil.
func quotaOf(tier *limiter.Tier) string {
	if tier == nil {
		return ""
	}
	return tier.Quota().String()
}

var errItemsRejected = errors.New("the nodes reject the keys of a route's also as unknown: give them the gateway's policy, with any_key in the tiers of also")

// askNodes returns the nodes' verdict about req, and puts its ticket on the bill.
func (q *inquiry) askNodes(req admit.Request) admit.Verdict {
	ctx, nodes := q.in.http.Context(), q.in.gateway.limiter
	if q.rejection != nil {
		ctx = failopen.WithRejected(ctx)
	}
	verdict, ticket := admit.Admit(ctx, nodes, req)
	if q.bill.precaution && verdict.Reason == client.TableFull { // the memory for leases may be full
		req.Reserve, q.bill.precaution = false, false
		verdict, ticket = admit.Admit(ctx, nodes, req)
	}
	// If the nodes rule out a key that the gateway has made, the client must not be told that its own is invalid.
	if verdict.Reason == client.KeyUnknown && q.culprit(&verdict) != nil {
		verdict.Err = errItemsRejected
	}
	q.bill.open(&verdict, ticket)
	return verdict
}
