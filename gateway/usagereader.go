package gateway

import (
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// usageReadsPerSecond limits how often one key may read its usage from this gateway. These reads
// don't count against the key's own limits, so nothing else would stop a flood of them.
const usageReadsPerSecond = 10

// A usageReader asks the nodes for a caller's usage. A call may name only a few keys and meters, so it
// may make several.
type usageReader struct {
	inquiry inquiry
	report  usageReport
}

// A usageSource is one key whose usage is read.
type usageSource struct {
	limit  route.Limit
	meters []string
	usage  *keyUsage // where the report has it
}

// checkUsageRead returns an error if the caller may not read its usage now, whatever the nodes say.
func checkUsageRead(rules *rules, c *caller) *rejection {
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
	return nil
}

// read fills the report, or returns the reason why it can't be shown.
func (r *usageReader) read() *rejection {
	rules, c := r.inquiry.in.rules, &r.inquiry.caller
	sources := r.report.prepare(&c.Caller, rules.routes.CustomerLimits(&c.Caller, rules.Policy))
	if rejected := r.readPlan(sources[:len(sources)-len(r.report.Also)]); rejected != nil {
		return rejected
	}
	for items := range slices.Chunk(sources[len(sources)-len(r.report.Also):], limiter.MaxTogether) {
		if _, rejected := r.readAll(items, r.itemRejection); rejected != nil {
			return rejected
		}
	}
	return nil
}

// readPlan reads the usage of the caller's key and its organization.
func (r *usageReader) readPlan(sources []usageSource) *rejection {
	all, rejected := r.readAll(sources, r.peekRejection)
	if rejected != nil {
		return rejected
	}
	for i := range all.Each {
		all.Each[i].Allowed = true // so that the fewest requests left decide, and not an empty meter
	}
	tightest := all.Tightest()
	if r.inquiry.caller.standIn && len(tightest.TierMeters) > 0 { // only the nodes know the tier's meters
		sources[0].meters = tightest.TierMeters
		if _, rejected = r.readAll(sources, r.peekRejection); rejected != nil {
			return rejected
		}
	}
	r.inquiry.result.verdict, r.inquiry.result.asked = admit.Local(&admit.Request{}, tightest), true
	return nil
}

// readAll adds the windows and meters of the sources to the report, and returns the nodes' last
// response. judge returns the error for a response without current numbers.
func (r *usageReader) readAll(sources []usageSource, judge func(client.AllDecision, error) *rejection) (all client.AllDecision, _ *rejection) {
	most := slices.MaxFunc(sources, func(a, b usageSource) int { return len(a.meters) - len(b.meters) })
	for first := 0; first < max(1, len(most.meters)); first += contract.MaxMeters {
		var err error
		all, err = r.peek(sources, first)
		if rejected := judge(all, err); rejected != nil {
			return all, rejected
		}
		for i, d := range all.Each {
			sources[i].usage.add(&d, time.Now())
			r.report.Exact = r.report.Exact && d.Exactness == client.Exact
		}
	}
	return all, nil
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

// peek reads the sources in one call, with one batch of their meters. The batch begins at the index
// first. It takes nothing, and calls a node even if the client remembers a denial.
func (r *usageReader) peek(sources []usageSource, first int) (client.AllDecision, error) {
	checks := make([]client.CheckRequest, len(sources))
	for i, s := range sources {
		checks[i] = peekAt(s.limit)
		checks[i].Explain = true
		for _, name := range s.meters[min(first, len(s.meters)):min(first+contract.MaxMeters, len(s.meters))] {
			checks[i].Meters = checks[i].Meters.And(client.Meter(name, 0))
		}
	}
	ctx, nodes := r.inquiry.in.http.Context(), r.inquiry.in.gateway.limiter
	if len(checks) > 1 {
		return nodes.CheckAll(ctx, checks...)
	}
	d, err := nodes.Check(ctx, checks[0])
	return client.AllDecision{Each: []client.Decision{d}}, err
}

// itemRejection is like peekRejection, for the keys of also. If the nodes reject those, the client must not be
// told that its own is invalid.
func (r *usageReader) itemRejection(all client.AllDecision, err error) *rejection {
	if slices.ContainsFunc(all.Each, func(d client.Decision) bool { return d.Reason == client.KeyUnknown }) {
		err = errItemsRejected
	}
	return r.peekRejection(all, err)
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
	if !slices.ContainsFunc(routes, func(r route.Rule) bool { return r.Respond != nil }) {
		return nil, nil //nolint:nilnil // there is nothing to count
	}
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "usage", Windows: []limiter.Window{{Limit: usageReadsPerSecond, Per: time.Second}}})
	if err != nil {
		return nil, err
	}
	return old.withTier(tier)
}
