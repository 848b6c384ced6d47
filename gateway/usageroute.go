package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// usageReadsPerSecond limits how often one key may read its usage from this gateway. The route takes
// nothing from the key's limits, so they can't keep it from flooding the nodes.
const usageReadsPerSecond = 10

// A usageReport is the response of a route with ShowUsage.
type usageReport struct {
	keyUsage
	Organization *keyUsage `json:"organization,omitempty"`
	Exact        bool      `json:"exact"` // false: the nodes may have lost earlier requests

	tightest client.Decision // for the rate-limit headers
}

// add adds the decisions about the key and its organization, which were made at now.
func (r *usageReport) add(all client.AllDecision, now time.Time) {
	r.keyUsage.add(all.Each[0], now)
	if len(all.Each) > 1 {
		r.Organization = cmp.Or(r.Organization, &keyUsage{})
		r.Organization.add(all.Each[1], now)
	}
	for i, d := range all.Each {
		r.Exact = r.Exact && d.Exactness == client.Exact
		all.Each[i].Allowed = true // so that the fewest requests left decide, and not an empty meter
	}
	r.tightest = all.Tightest()
}

// A keyUsage has the windows of an API key or an organization.
type keyUsage struct {
	Windows []windowUsage            `json:"windows"`
	Meters  map[string][]windowUsage `json:"meters"`
}

func (u *keyUsage) add(d client.Decision, now time.Time) {
	convert := func(windows []client.WindowState) (all []windowUsage) {
		for _, w := range windows {
			all = append(all, windowUsageOf(w, now))
		}
		return all
	}
	u.Windows = convert(d.Windows)
	if u.Meters == nil {
		u.Meters = map[string][]windowUsage{}
	}
	for name, m := range d.Meters {
		if len(m.Windows) > 0 {
			u.Meters[name] = convert(m.Windows)
		}
	}
}

type windowUsage struct {
	Limit        uint32       `json:"limit"`
	Period       string       `json:"period"`
	Used         uint32       `json:"used"`
	Remaining    uint32       `json:"remaining"`
	ResetSeconds int64        `json:"reset_seconds"`
	ResetAt      string       `json:"reset_at"`
	Refill       *refillUsage `json:"refill,omitempty"`
	Fixed        bool         `json:"fixed,omitempty"`
}

// A refillUsage is the rate of a token bucket.
type refillUsage struct {
	Units  uint32 `json:"units"`
	Period string `json:"period"`
}

// windowUsageOf converts a window that a node reported at now. Both resets are rounded up. The
// reset of a calendar window or a fixed window is the end of its period, even if nothing is used.
func windowUsageOf(w client.WindowState, now time.Time) windowUsage {
	const roundUp = time.Second - 1
	at := now.Add(w.Reset)
	if !w.EndsAt.IsZero() {
		at, w.Reset = w.EndsAt, max(0, w.EndsAt.Sub(now))
	}
	usage := windowUsage{
		Limit: w.Limit, Period: limiter.FormatPeriod(policyPeriod(w)), Used: w.Used, Remaining: w.Remaining,
		ResetSeconds: int64((w.Reset + roundUp) / time.Second),
		ResetAt:      at.Add(roundUp).UTC().Format(time.RFC3339),
		Fixed:        w.Fixed,
	}
	if w.Refill.Units > 0 {
		usage.Refill = &refillUsage{w.Refill.Units, limiter.FormatPeriod(w.Refill.Per)}
	}
	return usage
}

// policyPeriod returns the period of w as a limiter.Window has it.
func policyPeriod(w client.WindowState) time.Duration {
	switch w.Calendar {
	case client.CalendarDay:
		return limiter.CalendarDay
	case client.CalendarMonth:
		return limiter.CalendarMonth
	default:
		return w.Per
	}
}

// showUsage answers with the caller's usage, in place of admit and forward.
func (x *exchange) showUsage() {
	report, rejected := x.readUsage()
	verdict := admit.Local(&admit.Request{}, report.tightest)
	x.asked = true
	x.beginResponse(&verdict)
	if x.request.Context().Err() != nil {
		x.abort()
	}
	h := x.out.Header()
	h.Set("Cache-Control", "no-store")
	if rejected != nil {
		x.refuse(rejected.Error, rejected.wait)
		return
	}
	body, _ := json.Marshal(report) // can't fail: numbers and strings
	body = append(body, '\n')
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	x.answer(http.StatusOK, body)
}

// allowUsagePreflight answers a browser's preflight for a route that the upstream doesn't know.
func (x *exchange) allowUsagePreflight() {
	h := x.out.Header()
	h["Access-Control-Allow-Headers"] = x.request.Header["Access-Control-Request-Headers"]
	h.Set("Access-Control-Max-Age", "600")
	x.answer(http.StatusNoContent, nil)
}

// answer sends a successful response that the gateway has made itself.
func (x *exchange) answer(status int, body []byte) {
	_ = http.NewResponseController(x.out).SetWriteDeadline(time.Now().Add(refusalTimeout))
	x.out.own, x.status = true, status
	x.writer.WriteHeader(status)
	_, _ = x.writer.Write(body)
}

// A rejection is an error for the client, with the time for Retry-After.
type rejection struct {
	contract.Error
	wait time.Duration
}

func reject(e contract.Error, wait time.Duration) *rejection { return &rejection{e, wait} }

// readUsage returns the caller's usage. A call may name only a few meters, so it may take several.
func (x *exchange) readUsage() (usageReport, *rejection) {
	if x.rules.LimitingOff {
		return usageReport{}, reject(admit.Unavailable())
	}
	if x.caller.isUnverified() { // the default tier's numbers are not the customer's
		x.caller.endFallback()
		return usageReport{}, reject(admit.Denial(client.LookupPending, 0))
	}
	if d := x.rules.usageReads.check(x.caller.key, time.Now()); !d.Allowed {
		e := contract.Error{Code: contract.RateLimitExceeded, Message: "This API key reads its usage too often. Please try again in a second."}
		return usageReport{}, reject(e, d.RetryAfter)
	}
	report := usageReport{Exact: true}
	if r := x.addKnownMeters(&report); r != nil {
		return usageReport{}, r
	}
	if x.caller.standIn {
		if r := x.addNodesMeters(&report); r != nil {
			return usageReport{}, r
		}
	}
	if x.caller.sharesLimits() {
		report.Organization = new(report.keyUsage)
	}
	return report, nil
}

// addKnownMeters adds the caller's windows to report, and the meters that the gateway's policy has for it.
func (x *exchange) addKnownMeters(report *usageReport) *rejection {
	own, shared := meterNamesOf(x.caller.Tier), meterNamesOf(x.caller.shared.tier)
	for first := 0; first < max(1, len(own), len(shared)); first += contract.MaxMeters {
		part := func(names []string) []string {
			return names[min(first, len(names)):min(first+contract.MaxMeters, len(names))]
		}
		all, err := x.peek(part(own), part(shared))
		if r := x.peekRejection(all, err); r != nil {
			return r
		}
		report.add(all, time.Now())
	}
	return nil
}

// addNodesMeters adds the meters that the nodes have listed in report. Nodes of 0.3.0 list none, so
// they are asked about each meter that a route uses.
func (x *exchange) addNodesMeters(report *usageReport) *rejection {
	names, perCall, guessed := report.tightest.TierMeters, contract.MaxMeters, false
	if len(names) == 0 {
		names, perCall, guessed = x.rules.RouteMeters(), 1, true
	}
	for part := range slices.Chunk(names, perCall) {
		all, err := x.peek(part, nil)
		if e, ok := errors.AsType[*client.Error](err); ok && guessed && strings.HasPrefix(e.Field, "/meters") {
			continue // the nodes' policy has no such meter
		}
		if r := x.peekRejection(all, err); r != nil {
			return r
		}
		report.add(all, time.Now())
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
func (x *exchange) peek(ownMeters, sharedMeters []string) (client.AllDecision, error) {
	explain := func(req client.CheckRequest, meters []string) client.CheckRequest {
		req.Explain = true
		for _, name := range meters {
			req.Meters = req.Meters.And(client.Meter(name, 0))
		}
		return req
	}
	c, ctx := &x.caller, x.request.Context()
	own := explain(c.peek(), ownMeters)
	if s := &c.shared; s.tier != nil { // nodes of 0.2.0 know a looked-up organization only in a call with one of its keys
		shared := s.check()
		shared.Cost = client.Cost(0)
		return x.gateway.limiter.CheckAll(ctx, own, explain(shared, sharedMeters))
	}
	d, err := x.gateway.limiter.Check(ctx, own)
	return client.AllDecision{Each: []client.Decision{d}}, err
}

// peekRejection returns nil if the results of peek have current numbers. Neither the fail policy nor
// a remembered denial may stand in for them.
func (x *exchange) peekRejection(all client.AllDecision, err error) *rejection {
	if err != nil {
		r := reject(admit.Failure(err))
		if r.Code == contract.InternalError {
			x.warn("the limiter rejected the call with an error", err)
		}
		return r
	}
	for _, d := range all.Each {
		switch {
		case d.Reason != client.NotDenied && d.Reason != client.RateLimited:
			verdict := admit.Local(&admit.Request{}, d)
			if isWrongKey(&verdict) {
				verdict = x.limitWrongKey(verdict)
				verdict.Anonymize()
			}
			x.noteDenial(&verdict)
			e, wait, _ := verdict.Refusal()
			return reject(e, wait)
		case !d.Decided() || d.Cached || len(d.Windows) == 0:
			return reject(admit.Unavailable())
		}
	}
	return nil
}

// newUsageReads returns the counter for reads of usage, or nil if no route needs one. It shares the
// counts of old, which may be nil.
func newUsageReads(routes []config.Route, old *addressCounter) (*addressCounter, error) {
	if !slices.ContainsFunc(routes, func(r config.Route) bool { return r.ShowUsage }) {
		return nil, nil //nolint:nilnil // there is nothing to count
	}
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "usage", Windows: []limiter.Window{{Limit: usageReadsPerSecond, Per: time.Second}}})
	if err != nil {
		return nil, err
	}
	return old.withTier(tier)
}
