package gateway

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// shownLimits returns the limits that responses show as long as no decision is known, by the tiers that calls name. The entry ""
// has that of the default tier, or of the first if there is no default. Without a policy file no limit is known.
func shownLimits(p *policy.Policy, anonymous config.AnonymousTier) map[string]uint32 {
	if p.BuiltIn() {
		return nil
	}
	limits := map[string]uint32{"": cmp.Or(p.DefaultTier(), p.Tiers()[0]).Limit(), anonymous.Local.Name(): anonymous.Local.Limit()}
	for _, t := range p.Tiers() {
		limits[t.Name()] = t.Limit()
	}
	return limits
}

// limits returns the numbers for the rate-limit headers of the response.
func (x *exchange) limits(verdict *admit.Verdict, now time.Time) admit.Limits {
	c, known := &x.caller, x.rules.known
	limit := x.rules.limits[c.named]
	if c.countedHere || c.IsLookedUp() && c.Tier != nil { // it may have limits instead of one of the policy's tiers
		limit = c.Tier.Limit()
	}
	if c.isUnverified() || c.judgedByAddress { // a flood of invented keys must not push out the numbers of customers
		known = nil
	}
	if len(x.items) > 0 && verdict.Decided { // the numbers may be those of an item, and say nothing about other requests
		known = nil
	}
	return known.Limits(x.key(), c.countedOrganization(), limit, verdict, now)
}

// limitHeaders returns the headers about limits that replace any of the upstream's: those about
// meters, and on a route with API all limits in that API's format. d is the decision behind limits.
func (x *exchange) limitHeaders(limits admit.Limits, d client.Decision, now time.Time) http.Header {
	if x.api == nil && len(limits.Meters) == 0 {
		return nil
	}
	h := http.Header{}
	for _, m := range limits.Meters {
		m.SetMeter(h, m.Name, m.Origin(now))
	}
	if x.api != nil {
		x.api.setLimits(h, limits, d.Windows, now)
	}
	return h
}

// key returns the key that the request counts for. Preflights count apart from other requests.
func (x *exchange) key() string {
	if x.preflight {
		return "preflights of " + x.caller.key
	}
	return x.caller.countedKey()
}

// callersRequest returns a request for one unit of the caller's own limits and its organization's.
func (x *exchange) callersRequest() admit.Request {
	c := &x.caller
	req := admit.Request{
		Key: x.key(), Tier: c.named, Organization: c.countedOrganization(), Quota: quotaOf(c.Tier),
		Cost: 1, Lockout: x.rules.OnDenial,
	}
	if c.shared.tier != nil {
		req.Also = []client.CheckRequest{c.shared.check()}
	}
	return req
}

// limiterRequest returns what the request takes from its limits. One that is rejected anyway takes
// one unit and no slot.
func (x *exchange) limiterRequest() admit.Request {
	req := x.callersRequest()
	if x.static != nil || x.preflight || x.unlimited() {
		x.items = nil
		return req
	}
	r := x.route
	req.Cost, req.Meters, req.Run, req.Reserve = max(r.Cost, 1), client.MetersOf(r.Meters), r.Run, r.CostHeader != ""
	req.EstimatedCost, req.Charge = req.Reserve, x.rules.Charge
	if r.MetersOnly && len(r.Meters) > 0 {
		req.Cost = 0
	}
	if x.inspector != nil {
		req = x.inspector.reserve(req)
	} else if !req.NeedsLease() && x.gateway.upstreamFails.Load() { // a plain check can't be refunded
		req.Reserve, x.precaution = true, true
	}
	for i, it := range x.items {
		if i == 0 && x.caller.visitor { // the address pays what it would pay for a request without a key
			req.Also = append(req.Also, client.CheckRequest{Key: it.key, Tier: it.tier.Name()})
		} else {
			it.addTo(&req)
		}
	}
	return req
}

// admit decides whether the request's limits allow it. The gateway itself decides about wrong keys,
// keys that their lookup rejects, blocked addresses in also, unlimited routes, preflights, and addresses
// that the nodes can't count.
// earlyDenial is the result of classify. Unless it is nil, the nodes are not called again.
func (x *exchange) admit(earlyDenial *client.Decision) admit.Verdict {
	req, asked := x.limiterRequest(), time.Now()
	var verdict admit.Verdict
	switch denial := x.caller.lookupDenial(); {
	case denial != client.NotDenied:
		x.shareSuspension()
		return admit.Local(&req, client.Decision{Reason: denial, Exactness: client.Exact})
	case x.hasWrongKey() && !x.caller.address:
		return admit.Local(&req, client.Decision{Reason: client.Reason(x.caller.Refusal()), Exactness: client.Exact})
	case x.caller.judgedByAddress:
		return admit.Local(&req, client.Decision{Reason: client.KeySuspended, Exactness: client.Exact})
	case x.needsNodesStatus():
		return x.askForStatus(&req)
	case x.unlimited(), x.hasWrongKey(), x.awaitsChallenge(), x.preflight && x.rules.preflights == nil:
		return admit.Local(&req, client.Decision{Allowed: true}) // undecided, so the last known numbers are shown
	case x.preflight:
		return admit.Local(&req, x.rules.preflights.check(req.Key, asked))
	case earlyDenial != nil:
		verdict = admit.Local(&req, *earlyDenial)
	case x.mayBeVisitor():
		verdict = x.askAboutPossibleVisitor(req)
	case !x.caller.countedHere:
		verdict = x.askNodes(req)
	}
	if x.caller.countedHere || x.nodesCannotCount(verdict.Reason, verdict.Err) {
		x.caller.countedHere = true
		verdict = admit.Local(&req, x.rules.addresses.check(req.Key, time.Now()))
	}
	if verdict.Allowed && !verdict.Decided && x.static == nil && x.inspector != nil {
		x.static = x.inspector.checkReservation(req)
	}
	x.applyNodesMaxBody(&verdict.Decision)
	x.asked, x.undecided = true, !verdict.Decided
	now := time.Now()
	x.gateway.metrics.Decided(now.Sub(asked))
	x.comparePolicies(verdict.Decision, now)
	if x.caller.isUnverified() {
		verdict = x.fallbackVerdict(&req, verdict)
	}
	if x.caller.IsLookedUp() && verdict.Reason == client.KeyUnknown {
		x.gateway.warn("the nodes rejected a key that this gateway looked up successfully: give the nodes a policy with the same key_lookup settings", "request_id", x.id)
	}
	x.receipt.wouldDeny = verdict.WouldDeny
	return verdict
}

// askNodes returns the nodes' verdict about req, and sets x.ticket.
func (x *exchange) askNodes(req admit.Request) (verdict admit.Verdict) {
	ctx := x.request.Context()
	if x.static != nil {
		ctx = failopen.WithRejected(ctx)
	}
	verdict, x.ticket = admit.Admit(ctx, x.gateway.limiter, req)
	if x.caller.address && x.rules.correctTierGuess(x.caller.named, verdict.Err) {
		req.Tier, x.caller.named = "", ""
		verdict, x.ticket = admit.Admit(ctx, x.gateway.limiter, req)
	}
	if x.precaution && verdict.Reason == client.TableFull { // the memory for leases may be full
		req.Reserve, x.precaution = false, false
		verdict, x.ticket = admit.Admit(ctx, x.gateway.limiter, req)
	}
	x.checkItemsAccepted(&verdict)
	x.noteCharges(&verdict)
	return verdict
}

// refusalOf returns the error for the client and the time for Retry-After, or nil if the request is
// to be forwarded.
func (x *exchange) refusalOf(verdict *admit.Verdict) (*contract.Error, time.Duration) {
	byItem := x.culprit(verdict) != nil
	if x.caller.address || x.caller.judgedByAddress || byItem {
		verdict.Anonymize()
	}
	e, wait, refused := verdict.Refusal()
	switch {
	case !refused, verdict.Reason == client.KeySuspended && x.caller.judgedByAddress:
		return x.static, 0
	case verdict.Reason == client.KeySuspended && x.caller.Status == policy.Suspended:
		return x.caller.suspension(), 0
	case e.Code == contract.InternalError && verdict.Err != nil:
		x.gateway.warn("the limiter rejected the call with an error", "request_id", x.id, "tier", x.caller.named, "error", x.errorText(verdict.Err))
	case byItem && verdict.Reason == client.ConcurrencyLimited:
		e.Message = "Too many requests of this kind are in progress. Please wait until one of them has finished."
	case x.api != nil && x.asked && verdict.Reason == client.RateLimited && !verdict.LockedOut:
		e.Message, wait = x.api.explainLimit(verdict.Shortage())
	case e.Code == contract.RateLimitExceeded && wait <= 0:
		_, wait = admit.Unavailable()
	}
	return new(e), wait
}

// settle settles what the request has used, and gives up its leases. Only the first call does
// anything, so the cost and the status must be known by then. It may wait for the limiter.
func (x *exchange) settle() {
	if x.settled {
		return
	}
	x.settled = true
	if x.inspector != nil {
		x.inspector.count()
	}
	ticket := x.ticket
	if ticket.Lease() == nil {
		return
	}
	x.ticket = nil
	x.applyCharge(ticket)
	if !x.connected.Load() { // the upstream has seen nothing of the request
		ticket.Cancel()
		if x.static != nil {
			ticket.SetCost(1) // like any request that the gateway rejects
		}
	}
	status := x.writer.Status()
	if x.precaution {
		status = http.StatusOK // after a 202 the lease would stay for a worker
	}
	message, err := ticket.Settle(status)
	if err != nil {
		x.warn(message, err)
	}
	x.noteSettlement(ticket, err)
}

// nodesCannotCount reports whether the caller is an address that the nodes are unable to count, because their policy requires
// all keys to be listed or lacks the tier of addresses. reason and err are their answer. It warns unless the gateway's policy
// expects that. A request with items is never counted locally, because that would skip their limits.
func (x *exchange) nodesCannotCount(reason client.Reason, err error) bool {
	if !x.caller.address || len(x.items) > 0 || err == nil && reason != client.KeyUnknown && reason != client.LookupPending {
		return false
	}
	if err != nil && !isInvalidRequest(err) {
		return false
	}
	if expected := err == nil && x.rules.Policy.RequireKnownKeys(); !expected {
		x.warnOfLocalCount(x.caller.named, reason, err)
	}
	return true
}

func isInvalidRequest(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == contract.InvalidRequest
}

// warnOfLocalCount logs that the nodes have refused to count an address in tier.
func (x *exchange) warnOfLocalCount(tier string, reason client.Reason, err error) {
	if x.gateway.warnedAddress.Due(time.Now(), time.Minute) {
		x.gateway.log.Warn("the nodes' policy does not allow counting by IP address, so this gateway is counting addresses locally: "+
			"give the gateway and the nodes the same policy file, and include the tier named in anonymous.tier",
			"tier", tier, "request_id", x.id, "reason", reason.String(), "error", x.errorText(err))
	}
}

// comparePolicies logs a warning if the node made decision d by a limit that the caller's tier does not have here.
// The node and the gateway then have different policies, and the gateway may apply the wrong rules for routes and
// uploads.
//
// Half the limit is no difference if the node has lost part of the key's history. The warning waits for policyGrace,
// and is dropped if the gateway has new rules by then, because the node and the gateway read a changed policy at
// slightly different times. comparePolicies itself does not wait. It warns once a minute at most.
func (x *exchange) comparePolicies(d client.Decision, now time.Time) {
	t, g, rules := x.caller.Tier, x.gateway, x.rules
	if t == nil || x.caller.countedHere || x.caller.visitor || !d.Decided() || d.Limit == 0 || now.Before(rules.settled) {
		return
	}
	if x.caller.shared.tier != nil || len(x.items) > 0 {
		return // d may be about one of the other keys
	}
	if x.caller.Source == account.Policy && x.caller.sharesLimits() && rules.Policy.QuotasPossible() {
		return // the nodes may have cached a quota for the organization
	}
	if hasLimitOf(t, &d) {
		return
	}
	if x.caller.standIn {
		x.warnOfMissingPolicy(now)
		return
	}
	if !g.warnedPolicy.Due(now, time.Minute) {
		return
	}
	if hasLimitOf(t.WithQuota(limiter.Quota{}), &d) {
		g.log.Warn("a node ignored a customer's quota, as release 0.2.0 does: upgrade all nodes", "tier", t.Name(), "decided_limit", d.Limit, "request_id", x.id)
		return
	}
	time.AfterFunc(policyGrace, func() {
		if g.rules.Load() == rules {
			g.log.Warn("the nodes use a different policy than this gateway: set policy in the gateway's --config file to the nodes' policy file",
				"tier", t.Name(), "limit", t.Limit(), "decided_limit", d.Limit, "request_id", x.id)
		}
	})
}

// warnOfMissingPolicy says what a gateway without the nodes' policy file can't enforce.
func (x *exchange) warnOfMissingPolicy(now time.Time) {
	if x.gateway.warnedPolicy.Due(now, time.Hour) {
		x.gateway.log.Warn("the nodes have a policy file and this gateway has none, so it does not limit CORS preflights "+
			"or enforce the organization's limit for keys with limits of their own, and it enforces max_body only when a node of 0.4.0 or later decides a request: "+
			"set policy in the gateway's --config file to the nodes' policy file", "request_id", x.id)
	}
}

// hasLimitOf reports whether one of the tier's windows has the limit by which d was decided.
func hasLimitOf(tier *limiter.Tier, d *client.Decision) bool {
	for _, w := range tier.Windows() {
		if w.Limit == d.Limit || d.Exactness == client.Degraded && (w.Limit+1)/2 == d.Limit {
			return true
		}
	}
	return false
}
