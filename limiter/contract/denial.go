package contract

import (
	"strings"
	"time"
)

// LookupRetryAfter is the wait for a key whose lookup is still running or has failed. It is the
// only 503 that doesn't use [UnavailableRetryAfter], because it concerns one key and passes quickly.
const LookupRetryAfter = time.Second

// Denial returns the error that a client gets for a denied request or run. reason is the name of a limiter's
// reason, such as RATE_LIMITED, in any case, with or without REASON_ before it. TABLE_FULL and names that are
// not known, which a newer limiter may have, give service_unavailable.
func Denial(reason string) Error {
	switch strings.TrimPrefix(strings.ToUpper(reason), "REASON_") {
	case "RATE_LIMITED":
		return Error{Code: RateLimitExceeded}
	case "CONCURRENCY_LIMITED":
		return Error{
			Code:    RateLimitExceeded,
			Message: "This API key has as many concurrent runs as its tier allows. Please wait until one of them has finished.",
		}
	case "COST_EXCEEDS_LIMIT":
		return Error{Code: ValidationError, Message: "/cost: this request costs more than the tier's limit, so it can never pass."}
	case "NOT_IN_PLAN":
		return Error{Code: Forbidden, Message: "The plan of this API key doesn't include this kind of request."}
	case "KEY_UNKNOWN", "KEY_REVOKED":
		return Error{Code: InvalidAPIKey}
	case "KEY_SUSPENDED":
		return Error{Code: Forbidden, Message: "The organization of this API key is suspended."}
	case "LOOKUP_PENDING":
		return Error{Code: ServiceUnavailable, Message: "This API key could not be verified yet. Please try again in a second."}
	}
	return Error{Code: ServiceUnavailable}
}

// RunDenial does what Denial does, for a run. retryAfter is the wait that the limiter returned with the
// denial; 0: none. A run that was denied for lack of a slot, without a wait, has a tier that allows no runs:
// the error is forbidden then, which is not to be tried again.
func RunDenial(reason string, retryAfter time.Duration) Error {
	if retryAfter <= 0 && strings.HasSuffix(strings.ToUpper(reason), "CONCURRENCY_LIMITED") {
		return Error{Code: Forbidden, Message: "The tier of this API key has no concurrent runs."}
	}
	return Denial(reason)
}

// NameMeter returns e, the error of a denial, with a message that names the meter which denied: else a client that has requests
// left cannot tell why it must wait. deniedBy is the meter's name, and e comes from [Denial] or [RunDenial]. If deniedBy is "" or
// [Requests], or e is not about a limit of units, it returns e as it is.
func NameMeter(e Error, deniedBy string) Error {
	switch {
	case deniedBy == "" || deniedBy == Requests:
	case e.Code == RateLimitExceeded && e.Message == "": // not the denial of a slot, which has a message of its own
		e.Message = "Too many requests for the " + deniedBy + " limit. Please wait a moment and try again."
	case e.Code == ValidationError:
		e.Message = "/cost: this request costs more than the tier's " + deniedBy + " limit, so it can never pass."
	}
	return e
}

// NameRenewal is [NameMeter] for a denial that lasts until the period of a calendar window ends, at the time renewal. The
// message names that time, with its offset unless it is in time.UTC or time.Local. If renewal is zero, as the ResetAt of a decision by a sliding window is, it is just NameMeter.
func NameRenewal(e Error, deniedBy string, renewal time.Time) Error {
	if e.Code != RateLimitExceeded || e.Message != "" || renewal.IsZero() {
		return NameMeter(e, deniedBy)
	}
	if deniedBy == "" {
		deniedBy = Requests
	}
	e.Message = "Not enough of the " + deniedBy + " allowance is left. " + renewalSentence(renewal)
	return e
}

// renewalSentence says when a quota renews, in local time if at has the offset of a tier's time zone.
func renewalSentence(at time.Time) string {
	clock, zone := "15:04", " -07:00"
	if at.Second() != 0 {
		clock = time.TimeOnly
	}
	if at.Location() == time.UTC || at.Location() == time.Local {
		at, zone = at.UTC(), " UTC"
	}
	return "It renews on " + at.Format(time.DateOnly+" at "+clock+zone) + "."
}
