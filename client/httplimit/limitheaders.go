package httplimit

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/reply"
)

// plainHeaders are the rate-limit headers without a meter's name, as an http.Header has them.
var plainHeaders = []string{"X-Ratelimit-Limit", "X-Ratelimit-Remaining", "X-Ratelimit-Reset"}

// A response is the writer of a request together with its rate-limit headers. Those are set before the
// handler runs, because some handlers read them or write around the writer, and are reviewed when the
// response begins. Inner middlewares read its fields, perhaps in another goroutine, so they never
// change after show.
type response struct {
	reply.Writer
	outer      *response    // of an outer middleware, or nil
	limits     admit.Limits // of this middleware alone
	settlement *settlement  // nil: the counts can't change
	shownAt    time.Time
	headers    []limitHeader // those that this middleware has set
	replaced   http.Header   // the rate-limit headers that the application had set before, or nil
	room       [3]limitHeader
	context    responseContext
}

// A responseContext lets inner middlewares find a response. Unlike context.WithValue, it needs no allocation.
type responseContext struct {
	context.Context
	response *response
}

type responseContextKey struct{}

func (c *responseContext) Value(key any) any {
	if key == (responseContextKey{}) {
		return c.response
	}
	return c.Context.Value(key)
}

// A limitHeader is a header that the middleware has set.
type limitHeader struct {
	name  string
	value *string // points into the slice in the http.Header
}

// isIn reports whether h still has the middleware's value. It compares addresses, because the
// application's own limiter may well report the same number.
func (l limitHeader) isIn(h http.Header) bool {
	values := h[l.name]
	return len(values) == 1 && &values[0] == l.value
}

// ofApplication returns the values of l that the application has set, before or after the middleware.
func (w *response) ofApplication(h http.Header, l limitHeader) []string {
	switch values := h[l.name]; {
	case l.isIn(h):
		return w.replaced[l.name]
	case len(values) > 1 && values[0] == *l.value: // httputil.ReverseProxy appends the upstream's
		return values[1:]
	default:
		return values
	}
}

// withdraw leaves only the application's values of l in h.
func (w *response) withdraw(h http.Header, l limitHeader) {
	if values := w.ofApplication(h, l); len(values) > 0 {
		h[l.name] = values
	} else {
		delete(h, l.name)
	}
}

// show sets the headers of a request that may pass, and returns the context for its handler. s is nil
// if the request holds no lease.
func (w *response) show(ctx context.Context, limits admit.Limits, s *settlement) context.Context {
	w.outer, _ = ctx.Value(responseContextKey{}).(*response)
	w.limits, w.settlement, w.shownAt = limits, s, time.Now()
	h := w.Header()
	if w.outer != nil {
		for _, l := range w.outer.headers {
			w.outer.withdraw(h, l)
		}
	}
	limits, _ = w.tightest(0)
	meterHeaders := w.set(h, &limits)
	w.KeepHeaders(meterHeaders)
	w.RestoreHeaders() // adds the CORS header now, because Gin's and Fiber's handlers don't write to w
	w.ReviewWith(w)
	w.context = responseContext{ctx, w}
	return &w.context
}

// set sets and notes the headers of limits, and returns the names of those about meters.
func (w *response) set(h http.Header, limits *admit.Limits) (meterHeaders []string) {
	w.replaced = limitHeadersIn(h)
	meterHeaders = limits.Set(h, w.shownAt)
	w.headers = w.room[:0]
	for _, names := range [...][]string{plainHeaders, meterHeaders} {
		for _, name := range names {
			values := h[name]
			if len(values) == 0 {
				continue
			}
			if l := (limitHeader{name, &values[0]}); !l.isIn(w.replaced) {
				w.headers = append(w.headers, l)
			}
		}
	}
	return meterHeaders
}

// limitHeadersIn returns the rate-limit headers of h, or nil if there are none.
func limitHeadersIn(h http.Header) (found http.Header) {
	for name, values := range h {
		if !strings.HasPrefix(name, "X-Ratelimit-") {
			continue
		}
		if found == nil {
			found = http.Header{}
		}
		found[name] = values
	}
	return found
}

// tightest returns the tightest limits of this middleware and those around it. Unless status is 0, they
// include what the handler has reported, and isCorrected says whether any middleware has a reservation.
func (w *response) tightest(status int) (limits admit.Limits, isCorrected bool) {
	limits = w.limits
	if isCorrected = status != 0 && w.settlement != nil; isCorrected {
		limits = w.settlement.limits(status)
	}
	if w.outer == nil {
		return limits, isCorrected
	}
	outer, isOuterCorrected := w.outer.tightest(status)
	return limits.Tightest(outer), isCorrected || isOuterCorrected
}

// ReviewHeaders makes the rate-limit headers fit the response that is about to begin.
func (w *response) ReviewHeaders(status int) {
	h := w.Header()
	limits, isCorrected := w.tightest(status)
	if status == http.StatusTooManyRequests || limits.Plain.Shadow && slices.ContainsFunc(plainHeaders, w.isSetByApplication) {
		w.yield(h, status)
	}
	if isCorrected {
		w.RestoreHeaders()
		w.correct(h, &limits)
	}
}

func (w *response) isSetByApplication(name string) bool {
	if i := slices.IndexFunc(w.headers, func(l limitHeader) bool { return l.name == name }); i >= 0 {
		return len(w.ofApplication(w.Header(), w.headers[i])) > 0
	}
	return len(w.Header()[name]) > 0
}

// yield leaves the plain headers to the application, and with a 429 also those about meters that it has set.
func (w *response) yield(h http.Header, status int) {
	w.ForgetHeaders(plainHeaders...)
	for _, l := range w.headers {
		if slices.Contains(plainHeaders, l.name) || status == http.StatusTooManyRequests && len(w.ofApplication(h, l)) > 0 {
			w.withdraw(h, l)
			w.ForgetHeaders(l.name)
		}
	}
}

// correct changes the middleware's values in place, so that the writers of outer middlewares restore the new ones.
func (w *response) correct(h http.Header, limits *admit.Limits) {
	corrected := http.Header{}
	limits.Set(corrected, w.shownAt)
	for _, l := range w.headers {
		if values := corrected[l.name]; len(values) > 0 && l.isIn(h) {
			*l.value = values[0]
		}
	}
}
