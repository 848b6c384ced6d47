package template

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// When is a condition. Each list that isn't empty must have the response's value.
type When struct {
	Errors  []contract.Code
	Reasons []string
	Meters  []string
	Windows []time.Duration
	Also    []string
	Tiers   []string
}

// NeedsError reports whether only an error of the gateway can match.
func (w *When) NeedsError() bool {
	return len(w.Errors)+len(w.Reasons)+len(w.Meters)+len(w.Windows)+len(w.Also) > 0
}

// Matches reports whether the condition holds for a response.
func (w *When) Matches(f *Facts) bool {
	return allows(w.Errors, f.Error) && allows(w.Reasons, f.Reason) && allows(w.Meters, f.Meter) &&
		allows(w.Windows, f.Window) && allows(w.Also, f.Also) && allows(w.Tiers, f.Tier)
}

func allows[T comparable](list []T, value T) bool {
	return len(list) == 0 || slices.Contains(list, value)
}

// A reason is a value of When.Reasons, with its error and the other facts that it can come with.
type reason struct {
	name                         string
	code                         contract.Code
	hasAlso, hasMeter, hasWindow bool
}

var reasons = []reason{
	{"rate_limited", contract.RateLimitExceeded, true, true, true},
	{"concurrency_limited", contract.RateLimitExceeded, true, false, false},
	{"cost_exceeds_limit", contract.ValidationError, true, true, true},
	{name: "key_missing", code: contract.InvalidAPIKey},
	{name: "key_unknown", code: contract.InvalidAPIKey},
	{name: "key_revoked", code: contract.InvalidAPIKey},
	{name: "key_suspended", code: contract.Forbidden},
	{"not_in_plan", contract.Forbidden, true, true, false},
}

// Reasons returns the values that When.Reasons can have.
func Reasons() (names []string) {
	for _, r := range reasons {
		names = append(names, r.name)
	}
	return names
}

// An Example is a kind of error that meets a condition.
type Example struct {
	Error     contract.Code
	Reason    string
	HasWindow bool // a window denies the request
}

// Example returns a kind of error that can match w, and false if there is none.
func (w *When) Example() (Example, bool) {
	candidates := slices.Clone(reasons)
	for _, code := range w.Errors {
		candidates = append(candidates, reason{code: code})
	}
	for _, r := range candidates {
		hasPlan := r.code != contract.InvalidAPIKey
		if allows(w.Errors, r.code) && allows(w.Reasons, r.name) && (r.hasAlso || len(w.Also) == 0) &&
			(r.hasMeter || len(w.Meters) == 0) && (r.hasWindow || len(w.Windows) == 0) && (hasPlan || len(w.Tiers) == 0) {
			return Example{r.code, r.name, r.hasWindow}, true
		}
	}
	return Example{}, false
}
