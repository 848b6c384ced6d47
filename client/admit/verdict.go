package admit

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// A Verdict is the decision about a request.
type Verdict struct {
	Allowed    bool
	Decided    bool // by the limiter, and not by its client's fail policy
	Reason     client.Reason
	Subject    client.Subject // whose limit or status is the Reason
	RetryAfter time.Duration
	Decision   client.Decision   // the tightest numbers of all keys; zero if there are none
	WouldDeny  *client.WouldDeny // nil unless the request passes only because of a shadow tier
	Err        error             // of the call; the request is not allowed then
	// Culprit is the index of the key that denies the request, or would deny it in a dry run. 0 is the
	// request's own key, and 1 is the first key of Also.
	Culprit int
	// LockedOut says that RetryAfter is the end of a lock: see Lockout.
	LockedOut bool
	anonymous bool          // see Anonymize
	lock      time.Duration // until no key is locked; the client is never told a shorter wait

	// What was asked of each key, and after a denial the decision about each. Both are nil for a
	// single key without a lease, which has cost and meters instead.
	checks []client.CheckRequest
	each   []client.Decision
	cost   uint32
	meters client.Meters
	tokens Reservations
	ticket *Ticket // if leases were granted; it has the decisions then

	slots       uint32 // the concurrency limit of the key that denies the request, or would deny it
	shadowLimit uint32 // the request limit of the key that would deny it; 0: that of Decision
}

// Local returns the verdict for a decision that the caller has made about req without Admit.
func Local(req *Request, d client.Decision) Verdict {
	return Verdict{
		Allowed: d.Allowed, Decided: d.Decided(), Reason: d.Reason, Subject: d.Subject, RetryAfter: d.RetryAfter, Decision: d,
		WouldDeny: d.WouldDeny, cost: req.Cost, meters: req.Meters, tokens: req.Reservations(),
	}
}

// Refusal returns the error for the client and the time for Retry-After, which is 0 if there is
// none. It returns false if the request may pass.
func (v *Verdict) Refusal() (e contract.Error, wait time.Duration, refused bool) {
	switch {
	case v.Err != nil:
		e, wait = Failure(v.Err)
		return e, wait, true
	case v.Allowed:
		return e, 0, false
	case v.LockedOut:
		return contract.Error{Code: contract.RateLimitExceeded, Message: lockedOutMessage}, v.RetryAfter, true
	case v.anonymous && v.Reason == client.NotInPlan:
		return contract.Error{Code: contract.Forbidden, Message: "Requests without an API key can't use " + v.Decision.DeniedBy + "."}, 0, true
	}
	switch tokens := v.tokens.of(v.Decision.DeniedBy); {
	case len(v.tokens) == 0:
	case v.Reason == client.RateLimited:
		s := v.Shortage()
		return contract.Explain(s.Cause()), s.RetryAfter, true
	case v.Reason == client.CostExceedsLimit && tokens != nil:
		return PromptTooLarge(tokens, v.smallestLimit(tokens.Meter)), 0, true
	}
	e, wait = withWait(contract.Explain(v.cause()), v.Reason, v.suggestedWait())
	return e, wait, true
}

// suggestedWait returns the wait of a denial, which is short if only reservations are in the way.
func (v *Verdict) suggestedWait() time.Duration {
	return cmp.Or(v.Decision.EarlyRetryAfter, v.RetryAfter)
}

// renewal returns when the quota renews that a denied request must wait for, or the zero time.
func (v *Verdict) renewal() time.Time {
	d := &v.Decision
	if d.DeniedCalendar == client.Sliding || d.EarlyRetryAfter > 0 {
		return time.Time{}
	}
	return d.ResetAt
}

// Anonymize keeps the message of a denial from blaming an API key, for a request that has none.
func (v *Verdict) Anonymize() {
	v.Subject, v.anonymous = client.NoSubject, true
	for i := range v.each {
		v.each[i].Subject = client.NoSubject
	}
}

// namedPeriod returns the period that a message may name. Such a message also says whose quota it is.
func (v *Verdict) namedPeriod(period client.Calendar) client.Calendar {
	if v.anonymous {
		return client.Sliding
	}
	return period
}

// cause returns what the limiter has said about a denial.
func (v *Verdict) cause() contract.Cause {
	d := &v.Decision
	c := contract.Cause{Reason: v.Reason.String(), Subject: v.Subject, DeniedBy: d.DeniedBy, Run: true, RetryAfter: v.RetryAfter}
	left := d.Remaining
	if m, ok := d.Meters[d.DeniedBy]; ok {
		left = m.Remaining
	}
	c.Quota = quota(v.renewal(), v.namedPeriod(d.DeniedCalendar), left)
	return c
}

// quota describes a calendar window with so many units left. renewal is zero if no such window
// makes the request wait.
func quota(renewal time.Time, calendar client.Calendar, left uint32) contract.Quota {
	q := contract.Quota{Renewal: renewal, Remaining: left}
	switch {
	case renewal.IsZero():
	case calendar == client.CalendarDay:
		q.Period = contract.Daily
	case calendar == client.CalendarMonth:
		q.Period = contract.Monthly
	}
	return q
}

// smallestLimit returns the smallest limit of a meter among the keys that it denies.
func (v *Verdict) smallestLimit(meter string) uint32 {
	limit := uint32(MaxCost)
	for _, d := range v.each {
		if state := d.Meters[meter]; state.Reason == client.CostExceedsLimit {
			limit = min(limit, smallestWindow(state).Limit)
		}
	}
	return limit
}

// PromptTooLarge returns the error for a prompt that exceeds a limit on its own.
func PromptTooLarge(t *Tokens, limit uint32) contract.Error {
	if t.Unweighted > 0 {
		return contract.Error{Code: contract.ValidationError, Message: fmt.Sprintf(
			"The prompt is estimated at %d tokens, which count as %d with this model. That is more than the %s limit of %d, "+
				"so it can never pass. Please shorten it, or use a cheaper model.", t.Unweighted, t.Need.Prompt, t.Meter, limit)}
	}
	return contract.Error{Code: contract.ValidationError, Message: fmt.Sprintf(
		"The prompt is estimated at %d tokens, which is more than the %s limit of %d, so it can never pass. Please shorten it.",
		t.Need.Prompt, t.Meter, limit)}
}

// Denial returns the error and the time for Retry-After of a denial.
func Denial(reason client.Reason, retryAfter time.Duration) (contract.Error, time.Duration) {
	return withWait(contract.RunDenial(reason.String(), retryAfter), reason, retryAfter)
}

// withWait returns e, the error of a denial, with its time for Retry-After.
func withWait(e contract.Error, reason client.Reason, retryAfter time.Duration) (contract.Error, time.Duration) {
	switch e.Code {
	case contract.RateLimitExceeded:
		return e, max(retryAfter, 1)
	case contract.ServiceUnavailable: // also for TableFull, and reasons that only newer nodes have
		if reason == client.LookupPending {
			return e, contract.LookupRetryAfter
		}
		return Unavailable()
	default:
		return e, 0
	}
}

// Unavailable returns the error and a random time for Retry-After if the limiter did not decide.
func Unavailable() (contract.Error, time.Duration) {
	return contract.Error{Code: contract.ServiceUnavailable}, contract.UnavailableRetryAfter(rand.Float64())
}

// Failure returns the error and the time for Retry-After if a call of the limiter failed with err.
// The code internal_error means that the program calls the limiter wrongly, and should log err.
func Failure(err error) (contract.Error, time.Duration) {
	switch {
	case errors.Is(err, client.ErrUndecided):
		return Unavailable()
	case errors.Is(err, client.ErrRunning):
		return contract.Error{Code: contract.Conflict, Message: "A run with this id is going on already. Please wait until it has finished, or use another id."}, 0
	}
	return contract.Error{Code: contract.InternalError}, 0
}
