// Package answer translates a result into what the client of an API sees: the headers of the API contract, and the error of a denial.
// /v1/auth, the JSON methods and Envoy's two services share it.
//
// This package belongs to the implementation and may change without notice.
package answer

import (
	"math/rand/v2"
	"net/http"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/decide"
)

// Headers writes the headers of results. Service is required.
type Headers struct {
	Service *decide.Service
	Fields  bool // also write RateLimit and RateLimit-Policy of the IETF's draft, for results that have their windows
}

// Set sets X-RateLimit-* and Retry-After as r says. If no window was consulted, as for an unknown key, there are no X-RateLimit-*.
func (w Headers) Set(h http.Header, r *decide.Result) {
	if r.Limit > 0 {
		contract.RateLimit{Limit: r.Limit, Remaining: r.Remaining, Reset: r.Reset, RetryAfter: r.RetryAfter}.Set(h, w.Service.Now())
	}
	if w.Fields {
		setFields(h, r)
	}
	if r.Lease != nil && r.Lease.RetryAfter > 0 {
		contract.SetRetryAfter(h, r.Lease.RetryAfter)
	}
}

// SetDefaults sets X-RateLimit-* for an answer without a decision: those of an unused key in the default tier, if there is one.
func (w Headers) SetDefaults(h http.Header) {
	if limit := w.Service.DefaultLimit(); limit > 0 {
		contract.RateLimit{Limit: limit, Remaining: limit}.Set(h, w.Service.Now())
	}
}

// ForClient sets all headers that the API's client gets with r, the defaults if no window was consulted. It returns the error that the
// client gets, which has no Code if the request may pass.
func (w Headers) ForClient(h http.Header, r *decide.Result) (denial contract.Error) {
	if r.Limit == 0 {
		w.SetDefaults(h)
	}
	w.Set(h, r)
	passes, why, wait := r.Verdict()
	switch {
	case passes:
	case r.Lease != nil:
		denial = contract.RunDenial(sluicev1.Reason(why).String(), wait)
	default:
		denial = contract.Denial(sluicev1.Reason(why).String())
	}
	if denial.Code == contract.ServiceUnavailable {
		contract.SetRetryAfter(h, contract.UnavailableRetryAfter(rand.Float64()))
	}
	return denial
}
