package gateway

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/modelapi"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// longestRetry is the longest wait after which the clients of models should try again by themselves.
const longestRetry = 120 * time.Second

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
		w.Header().Set(modelapi.HeaderShouldRetry, "false")
	}
	if e.Code == contract.ServiceUnavailable { // the contract's words name a longer wait than apiWait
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
// would send; 0: none. The result is a random 1 to 10 s for service_unavailable, and for rate_limit_exceeded if wait is 0; h
// may be nil then. Otherwise it is wait, and above longestRetry apiWait sets X-Should-Retry: false in h, the response's
// header.
func apiWait(h http.Header, code contract.Code, wait time.Duration) time.Duration {
	if code == contract.ServiceUnavailable || code == contract.RateLimitExceeded && wait == 0 {
		return between(time.Second, 10*time.Second)
	}
	if wait > longestRetry {
		h.Set(modelapi.HeaderShouldRetry, "false")
	}
	return wait
}

// A shortage is a window that denies a request.
type shortage struct {
	client.WindowState
	unit      string
	requested uint32
}

// explainLimit returns the message and the wait for a request that a window has denied. It sets x.deniedUnit for the error's
// body. x.answer must not be nil.
func (x *exchange) explainLimit() (string, time.Duration) {
	s := x.longestShortage(x.answer)
	x.deniedUnit = s.unit
	if s.unit == x.route.Usage {
		x.deniedUnit = "tokens"
	}
	return fmt.Sprintf("Limit of %d %s%s: %d used, %d requested. Please try again in %v.",
		s.Limit, s.unit, periodText(s.Per), s.Used, s.requested, (s.RetryAfter + time.Second - 1).Truncate(time.Second)), s.RetryAfter
}

// longestShortage returns the window, of requests or of a meter, that makes the request wait longest. a is the limiter's
// denial, and must not be nil. If only the reservations of other requests fill a window, its wait is cut to a random 10 to 20
// s, since most reserved units are given back. If a lists no window with a wait, the result is built from a.decision. Its
// RetryAfter is always above 0.
func (x *exchange) longestShortage(a *answer) shortage {
	var longest shortage
	soon := between(10*time.Second, 20*time.Second)
	consider := func(unit string, requested, reserved uint32, windows []client.WindowState) {
		for _, w := range windows {
			if reserved > 0 && uint64(w.Used)+uint64(requested) <= uint64(w.Limit)+uint64(reserved) {
				w.RetryAfter = min(w.RetryAfter, soon)
			}
			if w.RetryAfter > longest.RetryAfter {
				longest = shortage{w, unit, requested}
			}
		}
	}
	for _, d := range a.each {
		if x.cost > 0 {
			consider(contract.Requests, x.cost, 0, d.Windows)
		}
		for name, units := range x.meters.All() {
			consider(name, units, d.Meters[name].Reserved, d.Meters[name].Windows)
		}
	}
	if longest.RetryAfter > 0 {
		return longest
	}
	d := a.decision // of a call without meters, which has no windows
	w := client.WindowState{Limit: d.Limit, Used: d.Limit - d.Remaining, RetryAfter: max(a.retryAfter, 1)}
	for _, tier := range x.caller.tiers() {
		for _, own := range tier.Windows() {
			if own.Limit == d.Limit {
				w.Per = cmp.Or(w.Per, own.Per)
			}
		}
	}
	return shortage{w, contract.Requests, x.cost}
}

// periodText returns what follows a limit in a message, such as " a minute"; "" for 0.
func periodText(per time.Duration) string {
	usual := map[time.Duration]string{0: "", time.Second: " a second", time.Minute: " a minute", time.Hour: " an hour", 24 * time.Hour: " a day"}
	if text, ok := usual[per]; ok {
		return text
	}
	return " in " + limiter.FormatPeriod(per)
}

// limitHeaders returns the headers that x.out.limits adds to the response: those about meters that the middleware has set, and
// on a route with API the limits in that API's form. Call it after the middleware has set its headers in x.out, which it only
// reads. The result is nil or empty if no node was asked or there is nothing to add.
func (x *exchange) limitHeaders(now time.Time) http.Header {
	api := x.route.API
	if x.answer == nil || api == "" && x.meters == (client.Meters{}) {
		return nil
	}
	shown, h, d := x.out.Header(), http.Header{}, x.answer.decision
	for name := range x.meters.All() {
		limit, remaining, reset := contract.MeterHeaders(name)
		if shown[limit] == nil {
			continue
		}
		h[limit], h[remaining], h[reset] = shown[limit], shown[remaining], shown[reset]
		if api != "" && name == cmp.Or(x.route.Usage, "tokens") {
			r := parseLimit(shown, limit, remaining, reset, now)
			api.SetLimit(h, "tokens", r.Limit, r.Remaining, cmp.Or(d.Meters[name].Reset, r.Reset), now)
		}
	}
	if api != "" {
		r := parseLimit(shown, contract.HeaderLimit, contract.HeaderRemaining, contract.HeaderReset, now)
		r.Reset = cmp.Or(d.Reset, r.Reset)
		for _, w := range d.Windows { // the reset of a denial may be a meter's
			if w.Limit == r.Limit && w.Remaining == r.Remaining {
				r.Reset = w.Reset
			}
		}
		api.SetLimit(h, contract.Requests, r.Limit, r.Remaining, r.Reset, now)
	}
	return h
}

// parseLimit returns the numbers in the headers of h that have the names limit, remaining and reset; 0 for a missing one. The
// header reset has a Unix time in seconds. Reset of the result is the time from now until then, rounded down to seconds, and
// at least 0.
func parseLimit(h http.Header, limit, remaining, reset string, now time.Time) contract.RateLimit {
	number := func(name string) uint32 {
		n, _ := strconv.ParseUint(h.Get(name), 10, 32) // the middleware has written it
		return uint32(n)
	}
	left := time.Unix(int64(number(reset)), 0).Sub(now).Truncate(time.Second)
	return contract.RateLimit{Limit: number(limit), Remaining: number(remaining), Reset: max(left, 0)}
}
