package gateway

import (
	"cmp"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// This file collects what a response can say about its request's limits.

// needsEveryWindow reports whether the nodes must list each window in their response to req. Otherwise
// they describe only the window with the fewest units left.
func (q *inquiry) needsEveryWindow(req *admit.Request) bool {
	needs := &q.in.rules.templates
	// A reported cost can use up a window that had more left than another.
	reportsCost := req.Reserve && !q.bill.precaution && q.inspector == nil
	// Such a request can be denied by a window that has more left than another, or leave one unused.
	isComplex := req.Cost > 1 || len(req.Also) > 0 || req.NeedsLease()
	return needs.EveryWindow || reportsCost || needs.Counts && isComplex
}

// correctedVerdict returns the request's verdict with the counts that the nodes will have once it is
// settled, as far as that is known when a response with this status begins.
func (out *responder) correctedVerdict(status int) admit.Verdict {
	v, b, c := &out.decision.verdict, out.call.bill, &out.match.caller
	if b.ticket == nil && !b.settled {
		return *v
	}
	d := out.call.delivery()
	if d.status = status; !d.reached {
		cancel(b.ticket, out.match)
	}
	judged, _ := b.statusForCharge(d)
	if c.IsUnverified() && v.Allowed {
		return c.fallbackVerdict(&admit.Request{}, v.Corrected(judged))
	}
	return v.Corrected(judged)
}

// facts returns what templates can say about a response whose usual status is this one.
func (out *responder) facts(status int) template.Facts {
	verdict := out.correctedVerdict(status)
	return out.factsOf(&verdict, nil)
}

// factsOf returns the values for templates, given the result of correctedVerdict. room is an optional
// buffer for the list of windows.
func (out *responder) factsOf(v *admit.Verdict, room []template.Window) template.Facts {
	c := &out.match.caller
	facts := template.Facts{Cause: template.Cause{Error: out.errorCode}, Now: out.decided}
	// The limits on wrong keys and on preflights must not get the response for a customer's used-up quota.
	if c.judgedByAddress && !out.decision.asked && facts.Error == contract.RateLimitExceeded {
		return facts
	}
	if d := out.deniedBy(); d != nil {
		facts.Reason, facts.Meter, facts.Window, facts.Also = d.Reason, d.Meter, d.per, d.Tier
	}
	hasWrongKey := facts.Error == contract.InvalidAPIKey && out.call.upstreamStatus == 0
	if hasWrongKey || c.IsUnverified() { // the tier and the counts, if any, are not the customer's
		return facts
	}
	if facts.Tier = c.planName(); facts.Tier != "" {
		facts.RenewsOn = int(cmp.Or(c.RenewsOn, 1))
	}
	if out.usage != nil {
		facts.Windows = out.usage.windows(out.in.rules.OnDenial.Meter)
	} else if out.in.rules.templates.Counts && facts.Reason != client.KeySuspended.String() {
		facts.Windows = out.appendWindows(room, v)
	}
	return facts
}

// planName returns the name of the caller's tier, or "" unless a tier of the policy file decides about the request.
func (c *caller) planName() string {
	tier := c.Own().Tier
	if tier == nil || c.standIn || c.judgedByAddress || c.countedHere || policy.IsCallLimits(tier.Name()) {
		return ""
	}
	return tier.Name()
}

// appendWindows appends the windows that the request counts against.
func (out *responder) appendWindows(all []template.Window, v *admit.Verdict) []template.Window {
	for count := range v.Counts() {
		w := templateWindow(&count, out.decided)
		if item := out.match.item(count.Key); item != nil && !keyname.IsAddress(item.Key) {
			w.Also = item.Tier.Name()
		}
		all = append(all, w)
	}
	return all
}

// templateWindow converts a count that a node reported at now. The reset of a calendar window or a
// fixed window is the end of its period, even if nothing is used.
func templateWindow(c *admit.Count, now time.Time) template.Window {
	w := template.Window{
		Meter: c.Unit, Per: cmp.Or(c.Refill.Per, policyPeriod(c.WindowState)),
		Limit: c.Limit, Used: c.Used, Remaining: c.Remaining, Reset: c.EndsAt, Denies: c.Denies, Shadow: c.Shadow,
	}
	if w.Reset.IsZero() {
		w.Reset = now.Add(c.Reset)
	}
	return w
}
