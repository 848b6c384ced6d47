package gateway

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/admit"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// between returns a random time from least to most, so that clients do not all come back at once.
func between(least, most time.Duration) time.Duration { return least + rand.N(most-least) }

// writeError writes e to w, and returns the status that it has written. On a route without API it writes the contract's form
// with the status of e, and ignores status. On a route with API it writes that API's form with status, but with 504 if e is
// the error of the sync ceiling. The configuration's Refusals may replace the text. It sets neither Retry-After nor x.status: the
// caller does.
func (x *exchange) writeError(w http.ResponseWriter, e contract.Error, status int) int {
	if x.route.API == "" {
		x.rules.writeError(w, e)
		return e.Status()
	}
	if e.Code == contract.SyncTimeoutUpgradeAsync { // clients repeat a 408, and the model would work in vain again
		status, e.Message = http.StatusGatewayTimeout, "The model did not begin its answer in time. Please ask for a stream, or for a shorter answer."
		w.Header().Set(contract.HeaderShouldRetry, "false")
	}
	if e.Code == contract.ServiceUnavailable && !x.caller.awaitsLookup() { // the contract's words name a longer wait than apiWait
		e.Message = "The service is at capacity or under maintenance. Please try again shortly."
	}
	message := cmp.Or(x.rules.Refusals[e.Code].Message, e.Body().Message)
	body := x.route.API.ErrorBody(status, string(e.Code), x.deniedUnit, message)
	contract.WriteErrorBody(withStatus{w, status}, e, "application/json", body)
	return status
}

// withStatus writes its own status in place of the one that it is given.
type withStatus struct {
	http.ResponseWriter
	status int
}

func (w withStatus) WriteHeader(int) { w.ResponseWriter.WriteHeader(w.status) }

// apiWait returns the time for Retry-After of an error with this code on a route with API. wait is the time that other routes
// would send; 0: none. The result is a random 1 to 10 s for service_unavailable, and for rate_limit_exceeded if wait is 0.
// Otherwise it is wait.
func apiWait(code contract.Code, wait time.Duration) time.Duration {
	if code == contract.ServiceUnavailable || code == contract.RateLimitExceeded && wait == 0 {
		return between(time.Second, 10*time.Second)
	}
	return wait
}

// explainLimit returns the message and the wait for a request that the window s has denied. It sets
// x.deniedUnit for the error's body.
func (x *exchange) explainLimit(s admit.Shortage) (string, time.Duration) {
	x.deniedUnit = s.Unit
	if s.Unit == x.route.Usage || s.Unit == x.route.PlainUsage {
		x.deniedUnit = "tokens"
	}
	used := fmt.Sprintf("%d used", s.Used-s.Reserved)
	if s.Reserved > 0 {
		used += fmt.Sprintf(", %d reserved by requests in progress", s.Reserved)
	}
	per := x.periodOf(s)
	numbers := fmt.Sprintf(" of %d %s%s: %s, %d requested.", s.Limit, s.Unit, periodText(per), used, s.Requested)
	if s.Renewal.IsZero() {
		return whoseLimit(s.Subject) + numbers + " Please try again in " + waitText(s.RetryAfter) + ".", s.RetryAfter
	}
	message := contract.Explain(s.Cause()).Message
	if (limiter.Window{Per: per}).IsCalendar() { // otherwise the numbers are those of another window, with less left
		message += " Limit" + numbers
	}
	return message, s.RetryAfter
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
func (x *exchange) periodOf(s admit.Shortage) (per time.Duration) {
	if s.Per > 0 {
		return policyPeriod(s.WindowState)
	}
	for _, tier := range x.caller.tiers() {
		for _, own := range tier.Windows() {
			if own.Limit == s.Limit && own.IsCalendar() != s.Renewal.IsZero() {
				per = cmp.Or(per, own.Per)
			}
		}
	}
	return per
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

// limitHeaders returns the headers about limits that replace any of the upstream's: those about
// meters, and on a route with API all limits in that API's format. d is the decision behind limits.
func (x *exchange) limitHeaders(limits admit.Limits, d client.Decision, now time.Time) http.Header {
	api := x.route.API
	if api == "" && len(limits.Meters) == 0 {
		return nil
	}
	h := http.Header{}
	for _, m := range limits.Meters {
		m.SetMeter(h, m.Name, m.Origin(now))
	}
	if api != "" {
		x.setTokenHeaders(h, limits.Meters, now)
		r := limits.Requests
		for _, w := range d.Windows { // the reset of a denial may be a meter's
			if w.Limit == r.Limit && w.Remaining == r.Remaining {
				r.Reset, r.ResetAt = w.Reset, time.Time{}
				if w.Reset > 0 {
					r.ResetAt = w.EndsAt
				}
			}
		}
		api.SetLimit(h, contract.Requests, r.Limit, r.Remaining, r.Reset, r.Origin(now))
	}
	return h
}
