package gateway

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// usageReadsPerSecond limits how often one key may read its usage from this gateway. The route takes
// nothing from the key's limits, so they can't keep it from flooding the nodes.
const usageReadsPerSecond = 10

// sendUsage responds with the report, or with the error unless that is nil.
func (out *responder) sendUsage(report *usageReport, rejected *rejection) {
	h := out.conn.Header()
	h.Set("Cache-Control", "no-store")
	if rejected != nil {
		out.reject(*rejected)
		return
	}
	body, _ := json.Marshal(report) // can't fail: numbers and strings
	body = append(body, '\n')
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	out.answer(http.StatusOK, body)
}

// allowUsagePreflight answers a browser's preflight for a route that the upstream doesn't know.
func (out *responder) allowUsagePreflight() {
	h := out.conn.Header()
	h["Access-Control-Allow-Headers"] = out.in.http.Header["Access-Control-Request-Headers"]
	h.Set("Access-Control-Max-Age", "600")
	out.answer(http.StatusNoContent, nil)
}

// A usageReader asks the nodes for a caller's usage. A call may name only a few meters, so it may make several.
type usageReader struct {
	inquiry inquiry
	report  usageReport
}

// readUsage returns the caller's usage, or the reason why it isn't shown. The match and the decision
// are like the results of ask.
func readUsage(in *request, m match) (match, decision, usageReport, *rejection) {
	r := usageReader{inquiry: inquiry{in: in, match: m}, report: usageReport{Exact: true}}
	rejected := r.read()
	if rejected != nil {
		r.report = usageReport{}
	}
	return r.inquiry.match, r.inquiry.result, r.report, rejected
}

func (r *usageReader) read() *rejection {
	rules, c := r.inquiry.in.rules, &r.inquiry.caller
	if rules.LimitingOff {
		return reject(admit.Unavailable())
	}
	if c.IsUnverified() { // the default tier's numbers are not the customer's
		c.endFallback()
		return reject(admit.Denial(client.LookupPending, 0))
	}
	if d := rules.usageReads.check(c.Key, time.Now()); !d.Allowed {
		e := contract.Error{Code: contract.RateLimitExceeded, Message: "This API key reads its usage too often. Please try again in a second."}
		return reject(e, d.RetryAfter)
	}
	if rejected := r.addMeters(meterNamesOf(c.Tier), meterNamesOf(c.Shared.Tier)); rejected != nil {
		return rejected
	}
	if listed := r.report.tightest.TierMeters; c.standIn && len(listed) > 0 { // only the nodes know the tier's meters
		if rejected := r.addMeters(listed, nil); rejected != nil {
			return rejected
		}
	}
	if c.SharesLimits() {
		r.report.Organization = new(r.report.keyUsage)
	}
	return nil
}

// addMeters adds the caller's windows to the report, and these meters of its key and its organization.
func (r *usageReader) addMeters(own, shared []string) *rejection {
	for first := 0; first < max(1, len(own), len(shared)); first += contract.MaxMeters {
		part := func(names []string) []string {
			return names[min(first, len(names)):min(first+contract.MaxMeters, len(names))]
		}
		all, err := r.peek(part(own), part(shared))
		if rejected := r.peekRejection(all, err); rejected != nil {
			return rejected
		}
		r.report.add(all, time.Now())
	}
	return nil
}

// meterNamesOf returns the names of the meters of tier, which may be nil.
func meterNamesOf(tier *limiter.Tier) (names []string) {
	if tier == nil {
		return nil
	}
	for _, m := range tier.Meters() {
		names = append(names, m.MeterName())
	}
	return names
}

// peek asks about the caller's key and then its organization, each with these meters. It takes
// nothing. With Explain, the client calls a node even if it remembers a denial.
func (r *usageReader) peek(ownMeters, sharedMeters []string) (client.AllDecision, error) {
	explain := func(req client.CheckRequest, meters []string) client.CheckRequest {
		req.Explain = true
		for _, name := range meters {
			req.Meters = req.Meters.And(client.Meter(name, 0))
		}
		return req
	}
	in, c := r.inquiry.in, &r.inquiry.caller
	ctx, nodes := in.http.Context(), in.gateway.limiter
	own := explain(peekAt(c.Own()), ownMeters)
	if c.Shared.Tier != nil {
		return nodes.CheckAll(ctx, own, explain(peekAt(c.Shared), sharedMeters))
	}
	d, err := nodes.Check(ctx, own)
	return client.AllDecision{Each: []client.Decision{d}}, err
}

// peekRejection returns nil if the results of peek have current numbers. Neither the fail policy nor
// a remembered denial may stand in for them.
func (r *usageReader) peekRejection(all client.AllDecision, err error) *rejection {
	if err != nil {
		rejected := reject(admit.Failure(err))
		if rejected.Code == contract.InternalError {
			r.inquiry.in.warn("the limiter rejected the call with an error", err)
		}
		return rejected
	}
	for _, d := range all.Each {
		switch {
		case d.Reason != client.NotDenied && d.Reason != client.RateLimited:
			verdict := admit.Local(&admit.Request{}, d)
			if isWrongKey(&verdict) {
				verdict = r.inquiry.limitWrongKey(verdict)
				verdict.Anonymize()
			}
			r.inquiry.conclude(&verdict)
			e, wait, _ := verdict.Refusal()
			return reject(e, wait)
		case !d.Decided() || d.Cached:
			return reject(admit.Unavailable())
		}
	}
	return nil
}

// newUsageReads returns the counter for reads of usage, or nil if no route needs one. It shares the
// counts of old, which may be nil.
func newUsageReads(routes []route.Rule, old *addressCounter) (*addressCounter, error) {
	if !slices.ContainsFunc(routes, func(r route.Rule) bool { return r.ShowUsage }) {
		return nil, nil //nolint:nilnil // there is nothing to count
	}
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "usage", Windows: []limiter.Window{{Limit: usageReadsPerSecond, Per: time.Second}}})
	if err != nil {
		return nil, err
	}
	return old.withTier(tier)
}
