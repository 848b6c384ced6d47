package decide

import (
	"cmp"
	"math"
	"time"

	"github.com/overten/sluice/limiter"
)

// A standing is what results and meters are compared by. The client libraries use the same order,
// which clients/cases.json defines.
type standing struct {
	passes    bool
	wait      time.Duration // 0: no wait helps
	remaining uint32
	reset     time.Duration
}

func (s standing) isStricterThan(other standing) bool {
	switch {
	case s.passes != other.passes:
		return other.passes
	case s.passes:
		return s.remaining < other.remaining || s.remaining == other.remaining && s.reset > other.reset
	}
	return cmp.Or(s.wait, math.MaxInt64) > cmp.Or(other.wait, math.MaxInt64)
}

// IsStricterThan reports whether a client should see r's numbers rather than those of other. A denial
// is stricter than an allowance. Of two denials it is the one with the longer wait, or that no wait
// helps. Of two allowances it is the one with fewer units left, and then the one with the later reset.
func (r *Result) IsStricterThan(other *Result) bool {
	return r.standing().isStricterThan(other.standing())
}

func (r *Result) standing() standing {
	passes, _, wait := r.Verdict()
	return standing{passes, wait, r.Remaining, r.Reset}
}

func meterStanding(m *limiter.Meter) standing {
	if m.Limit == 0 {
		return standing{passes: true, remaining: math.MaxUint32}
	}
	return standing{m.Reason == limiter.ReasonNone, m.RetryAfter, m.Remaining, m.Reset}
}

// strictest returns the one result that a client sees of those of its key and its organization. Each
// meter is chosen by itself. Both results must have the same meters.
func strictest(key, organization *Result) Result {
	r, other := *key, organization
	if organization.IsStricterThan(key) {
		r, other = *organization, key
	}
	for i := range min(len(r.Meters), len(other.Meters)) {
		if meterStanding(&other.Meters[i]).isStricterThan(meterStanding(&r.Meters[i])) {
			r.Meters[i] = other.Meters[i]
		}
	}
	return r
}
