package envoy

import (
	"cmp"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
)

// A keyAnswer builds answers of the rate limit service from the results of keys. Each answer reuses the memory of the one before.
type keyAnswer struct {
	response envoyv1.RateLimitResponse
	statuses []descriptorStatus
	header   []answer.Header
	headers  headerList
}

// build returns the answer to a request. results has one element for each descriptor, nil for one without a key, and none with an
// error. The answer is OVER_LIMIT if one is denied, and has the headers of the strictest result. It is valid until the next
// build.
func (a *keyAnswer) build(c *Config, results []*decide.Result) *envoyv1.RateLimitResponse {
	resp := &a.response
	*resp = envoyv1.RateLimitResponse{OverallCode: envoyv1.Code_CODE_OK, Statuses: resize(resp.GetStatuses(), len(results))}
	a.statuses = resize(a.statuses, len(results))
	var strictest *decide.Result
	var wouldDeny *decide.WouldDeny
	for i, r := range results {
		resp.Statuses[i] = a.statuses[i].set(r)
		if r != nil && (strictest == nil || r.IsStricterThan(strictest)) {
			strictest = r
		}
		if r != nil && wouldDeny == nil {
			wouldDeny = r.WouldDeny
		}
	}
	if strictest == nil {
		return resp
	}
	hideShadowLimits(resp.Statuses, results)
	if strictest.Allowed {
		resp.DynamicMetadata = shadowMetadata(strictest.IsDryRun(), wouldDeny)
	}
	shown := withLongestWait(*strictest, results)
	var denial contract.Error
	if a.header, denial = c.forClient(a.header[:0], &shown); denial.Code != "" {
		resp.RawBody = denial.Body().Encode()
	} else {
		a.header = append(a.header, privateHeaders[:]...)
	}
	resp.OverallCode, resp.ResponseHeadersToAdd = limitCode(strictest.Allowed), a.headers.set(a.header)
	return resp
}

// hideShadowLimits removes the limits of shadow tiers from the statuses of results, if one has an
// enforced limit. Envoy can make headers from the statuses, and would show the one with the least left.
func hideShadowLimits(statuses []*envoyv1.DescriptorStatus, results []*decide.Result) {
	isEnforced := func(r *decide.Result) bool { return r != nil && r.Limit > 0 && !r.Shadow }
	if !slices.ContainsFunc(results, isEnforced) {
		return
	}
	for i, r := range results {
		if r != nil && r.Shadow {
			statuses[i].CurrentLimit = nil
		}
	}
}

// resize returns a slice of n elements, in the memory of s if that is enough. The elements may have old values.
func resize[T any](s []T, n int) []T { return slices.Grow(s[:0], n)[:n] }

// descriptorStatus is a DescriptorStatus with the messages that it points to.
type descriptorStatus struct {
	status envoyv1.DescriptorStatus
	limit  envoyv1.RateLimit
	reset  durationpb.Duration
}

// set returns the status of a descriptor with the result r, which is nil if the descriptor has no key. The status points into d,
// and is valid until the next set.
func (d *descriptorStatus) set(r *decide.Result) *envoyv1.DescriptorStatus {
	if r == nil {
		d.status = envoyv1.DescriptorStatus{Code: envoyv1.Code_CODE_OK}
		return &d.status
	}
	shown, per := &r.Decision, r.Per
	if m := answer.PlainMeter(r); m != nil { // Envoy can make the plain headers from the statuses
		shown, per = &m.Decision, periodOf(m)
	}
	d.reset.Seconds, d.reset.Nanos = int64(shown.Reset/time.Second), int32(shown.Reset%time.Second)
	d.status = envoyv1.DescriptorStatus{Code: limitCode(r.Allowed), LimitRemaining: shown.Remaining, DurationUntilReset: &d.reset}
	if shown.Limit > 0 {
		unit, times := unitsOf(per)
		d.limit = envoyv1.RateLimit{RequestsPerUnit: shown.Limit, Unit: unit}
		if times > 1 {
			d.limit.UnitMultiplier = wrapperspb.UInt32(times)
		}
		d.status.CurrentLimit = &d.limit
	}
	return &d.status
}

// periodOf returns the period of the window whose numbers m has, or 0 if m doesn't list its windows.
func periodOf(m *limiter.Meter) time.Duration {
	for _, w := range m.Windows {
		if w.Limit == m.Limit && w.Remaining == m.Remaining {
			return w.Per
		}
	}
	return 0
}

func limitCode(allowed bool) envoyv1.Code {
	if allowed {
		return envoyv1.Code_CODE_OK
	}
	return envoyv1.Code_CODE_OVER_LIMIT
}

// unitsOf returns the length of a window as a number of days, hours, minutes or seconds, in the largest unit that divides it. If
// no unit divides the length, or per is 0, the unit is UNSPECIFIED and times is 0.
func unitsOf(per time.Duration) (_ envoyv1.Unit, times uint32) {
	switch per {
	case limiter.CalendarDay:
		return envoyv1.Unit_UNIT_DAY, 1
	case limiter.CalendarMonth:
		return envoyv1.Unit_UNIT_MONTH, 1
	}
	for _, u := range [...]struct {
		length time.Duration
		unit   envoyv1.Unit
	}{
		{24 * time.Hour, envoyv1.Unit_UNIT_DAY},
		{time.Hour, envoyv1.Unit_UNIT_HOUR},
		{time.Minute, envoyv1.Unit_UNIT_MINUTE},
		{time.Second, envoyv1.Unit_UNIT_SECOND},
	} {
		if per > 0 && per%u.length == 0 {
			return u.unit, uint32(per / u.length)
		}
	}
	return envoyv1.Unit_UNIT_UNSPECIFIED, 0
}

// withLongestWait returns the result whose numbers the client gets. That is strictest, the request's strictest result, unless it
// is a denial and the request has taken the last unit of another key that stays used up for longer. That key would deny the
// retry: the result is then a denial with its numbers and the reason of strictest. all has the results of the request's
// descriptors, nil for one without a key, and is not changed.
func withLongestWait(strictest decide.Result, all []*decide.Result) decide.Result {
	for _, r := range all {
		if r != nil && !strictest.Allowed && r.Allowed && r.Limit > 0 && r.Remaining == 0 && r.Reset > waitOf(&strictest) {
			why := strictest.Reason
			strictest = *r
			strictest.Allowed, strictest.Reason, strictest.RetryAfter = false, why, r.Reset
		}
	}
	return strictest
}

// waitOf returns how long a denied client must wait. If waiting does not help, the result is longer than any real wait.
func waitOf(r *decide.Result) time.Duration { return cmp.Or(r.SuggestedWait(), math.MaxInt64) }
