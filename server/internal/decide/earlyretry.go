package decide

import (
	"cmp"
	"math"
	"math/rand/v2"
	"time"
)

// If estimates cause the wait of a denial, the engine reports the earliest time at which the request
// could pass: see limiter.Decision.EarlyRetryAfter. This file turns that into the wait to suggest.

// settlingTime returns how long to give open reservations to settle. It is random, so that the denied
// clients don't all come back at once.
func settlingTime() time.Duration {
	return 10*time.Second + rand.N(10*time.Second).Truncate(time.Millisecond)
}

// SuggestedWait returns the time for Retry-After, or 0 if the item passes or no wait helps.
func (r *Result) SuggestedWait() time.Duration {
	_, _, wait := r.Verdict()
	return cmp.Or(r.EarlyRetryAfter, max(wait, r.RetryAfter))
}

// delayEarlyRetry raises EarlyRetryAfter, if it is set, to at least wait. It clears the field if that
// is no shorter than the exact wait.
func (r *Result) delayEarlyRetry(wait time.Duration) {
	if r.EarlyRetryAfter == 0 {
		return
	}
	r.EarlyRetryAfter = max(r.EarlyRetryAfter, wait)
	if r.EarlyRetryAfter >= r.RetryAfter {
		r.EarlyRetryAfter = 0
	}
}

// alignEarlyRetries delays each early retry until all keys of a request may have room. The strictest
// result then has the wait for the whole request, so callers needn't combine the waits.
func alignEarlyRetries(results []Result) {
	var longest time.Duration
	for i := range results {
		if passes, _, _ := results[i].Verdict(); !passes {
			longest = max(longest, cmp.Or(results[i].SuggestedWait(), math.MaxInt64))
		}
	}
	for i := range results {
		results[i].delayEarlyRetry(longest)
	}
}
