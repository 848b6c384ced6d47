package gateway

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A foreignAPI presents the errors and limits of one request as the clients of OpenAI or Anthropic
// expect them, instead of in the contract's format.
type foreignAPI struct {
	rule  *route.Rule
	tiers [2]*limiter.Tier // of the key and its organization; nil if unknown

	model      tokens.ModelMeters
	weighted   bool   // the units of rule.Usage are not plain tokens
	deniedUnit string // what the limit counts that denied the request; set by explainLimit
}

// foreignAPIOf returns the API of the request's route, or nil if the route has none.
func foreignAPIOf(m *match) *foreignAPI {
	if m.rule.API == "" {
		return nil
	}
	f := &foreignAPI{rule: m.rule}
	if c := &m.caller; !c.standIn {
		f.tiers = [...]*limiter.Tier{c.Tier, c.Shared.Tier}
	}
	return f
}

// between returns a random time from least to most, so that clients do not all come back at once.
func between(least, most time.Duration) time.Duration { return least + rand.N(most-least) }

// writeError writes e to w, and returns the status that it has written. That is status, except that the
// error of the sync ceiling gets 504. message replaces that of e, unless it is empty.
// awaitsLookup says that e only tells the client to retry after its key's lookup.
func (f *foreignAPI) writeError(w http.ResponseWriter, e contract.Error, status int, message string, awaitsLookup bool) int {
	if e.Code == contract.SyncTimeoutUpgradeAsync { // clients repeat a 408, and the model would work in vain again
		status, e.Message = http.StatusGatewayTimeout, "The model did not begin its answer in time. Please ask for a stream, or for a shorter answer."
		w.Header().Set(contract.HeaderShouldRetry, "false")
	}
	if e.Code == contract.ServiceUnavailable && !awaitsLookup { // the contract's words name a longer wait than retryAfter
		e.Message = "The service is at capacity or under maintenance. Please try again shortly."
	}
	body := f.rule.API.ErrorBody(status, string(e.Code), f.deniedUnit, cmp.Or(message, e.Body().Message))
	contract.WriteErrorBody(withStatus{w, status}, e, "application/json", body)
	return status
}

// retryAfter returns a random 1 to 10 s for service_unavailable, and for rate_limit_exceeded if wait
// is 0. Otherwise it returns wait.
func (*foreignAPI) retryAfter(code contract.Code, wait time.Duration) time.Duration {
	if code == contract.ServiceUnavailable || code == contract.RateLimitExceeded && wait == 0 {
		return between(time.Second, 10*time.Second)
	}
	return wait
}

// explainLimit returns the message and the wait for a request that the window s has denied. It also
// sets f.deniedUnit, for the error's body.
func (f *foreignAPI) explainLimit(s admit.Shortage) (string, time.Duration) {
	switch f.deniedUnit = s.Unit; s.Unit {
	case f.rule.Usage, f.rule.PlainUsage, f.model.Tokens:
		f.deniedUnit = "tokens"
	case f.model.Requests:
		f.deniedUnit = contract.Requests
	}
	message := f.limitMessage(s)
	if f.weighted && s.Unit == f.rule.Usage {
		message += " These numbers are tokens weighted by the price of each model."
	}
	return message, s.RetryAfter
}

func (f *foreignAPI) limitMessage(s admit.Shortage) string {
	used := fmt.Sprintf("%d used", s.Used-s.Reserved)
	if s.Reserved > 0 {
		used += fmt.Sprintf(", %d reserved by requests in progress", s.Reserved)
	}
	per := f.periodOf(s)
	numbers := fmt.Sprintf(" of %d %s%s: %s, %d requested.", s.Limit, s.Unit, periodText(per), used, s.Requested)
	if s.Renewal.IsZero() {
		return whoseLimit(s.Subject) + numbers + " Please try again in " + waitText(s.RetryAfter) + "."
	}
	message := contract.Explain(s.Cause()).Message
	if (limiter.Window{Per: per}).IsCalendar() { // otherwise the numbers are those of another window, with less left
		message += " Limit" + numbers
	}
	return message
}

// whoseLimit returns the beginning of a sentence that continues with the size of a limit.
func whoseLimit(subject client.Subject) string {
	switch subject {
	case client.KeySubject:
		return "This API key has reached its limit"
	case client.OrganizationSubject:
		return "The organization of this API key has reached its limit"
	default:
		return "Limit"
	}
}

// periodOf returns the period of the window s as the policy has it, or 0 if that is unknown. A
// request without meters isn't told the period, so it is that of the caller's window with this limit.
func (f *foreignAPI) periodOf(s admit.Shortage) (per time.Duration) {
	if s.Per > 0 {
		return policyPeriod(s.WindowState)
	}
	for _, tier := range f.tiers {
		if tier == nil {
			continue
		}
		for _, own := range tier.Windows() {
			if own.Limit == s.Limit && own.IsCalendar() != s.Renewal.IsZero() {
				per = cmp.Or(per, own.Per)
			}
		}
	}
	return per
}

// periodText returns what follows a limit in a message, such as " a minute"; "" for 0.
func periodText(per time.Duration) string {
	usual := map[time.Duration]string{
		0: "", time.Second: " a second", time.Minute: " a minute", time.Hour: " an hour", day: " a day",
		limiter.CalendarDay: " a day", limiter.CalendarMonth: " a month",
	}
	if text, ok := usual[per]; ok {
		return text
	}
	return " in " + limiter.FormatPeriod(per)
}

const day = 24 * time.Hour

// waitText returns a wait for a message, rounded up: to seconds, as in 1m30s, or above a day to
// hours, as in 29d 23h.
func waitText(wait time.Duration) string {
	if wait <= day {
		return (wait + time.Second - 1).Truncate(time.Second).String()
	}
	hours := (wait + time.Hour - 1) / time.Hour
	if hours%24 == 0 {
		return fmt.Sprintf("%dd", hours/24)
	}
	return fmt.Sprintf("%dd %dh", hours/24, hours%24)
}

// setLimits sets the API's rate-limit headers in h. windows are those of the decision behind limits.
func (f *foreignAPI) setLimits(h http.Header, limits admit.Limits, windows []client.WindowState, now time.Time) {
	// Clients compare these headers with real tokens, so a plain meter wins over a weighted one.
	m := tightestMeter(limits, f.rule.PlainUsage, f.model.Tokens)
	if f.rule.PlainUsage == "" && m == nil {
		m = tightestMeter(limits, cmp.Or(f.rule.Usage, "tokens"))
	}
	if m != nil {
		f.rule.API.SetLimit(h, "tokens", m.Limit, m.Remaining, m.Reset, m.Origin(now))
	}
	r := limits.Requests
	if m := tightestMeter(limits, f.model.Requests); m != nil && (r.Limit == 0 || m.Remaining < r.Remaining) {
		r, windows = m.Numbers, nil
	}
	if r.Limit == 0 {
		return
	}
	for _, w := range windows { // the reset of a denial may be a meter's
		if w.Limit == r.Limit && w.Remaining == r.Remaining {
			r.Reset, r.ResetAt = w.Reset, time.Time{}
			if w.Reset > 0 {
				r.ResetAt = w.EndsAt
			}
		}
	}
	f.rule.API.SetLimit(h, contract.Requests, r.Limit, r.Remaining, r.Reset, r.Origin(now))
}

// tightestMeter returns the meter that has the fewest units left among those with these names, or nil.
func tightestMeter(limits admit.Limits, names ...string) (tightest *admit.MeterLimit) {
	for i, m := range limits.Meters {
		if slices.Contains(names, m.Name) && (tightest == nil || m.Remaining < tightest.Remaining) {
			tightest = &limits.Meters[i]
		}
	}
	return tightest
}
