package contract

import (
	"cmp"
	"strings"
	"time"
)

// A Subject says whether an API key or its organization is the cause of a denial.
type Subject uint8

// The subjects, numbered as in the API.
const (
	// NoSubject is for a limit of a key without an organization, and for nodes that don't say.
	NoSubject Subject = iota
	KeySubject
	OrganizationSubject
)

// A Quota is a calendar window that has denied a request.
type Quota struct {
	Renewal   time.Time // when its period ends, with the offset of the tier's time zone if it has one
	Period    string    // Daily or Monthly; "" if the node doesn't say
	Remaining uint32
}

// The values of Quota.Period.
const (
	Daily   = "daily"
	Monthly = "monthly"
)

// A Cause is what the limiter has said about a denial. Only Reason is required.
type Cause struct {
	Reason     string // as for [Denial]
	Subject    Subject
	DeniedBy   string        // the name of a meter; "" or [Requests] for the tier's windows
	Quota      Quota         // zero unless the request must wait for the end of a day or month
	Run        bool          // the request needed a slot
	RetryAfter time.Duration // of a run, as for [RunDenial]
}

// Explain returns the error that a client gets for a denial. Its message says whose limit or
// status is the cause, which meter has run out, and when a quota renews.
func Explain(c Cause) Error {
	e := Denial(c.Reason)
	if c.Run {
		e = RunDenial(c.Reason, c.RetryAfter)
	}
	e = NameRenewal(e, c.DeniedBy, c.Quota.Renewal)
	e.Message = cmp.Or(c.message(e.Code), e.Message)
	return e
}

// message returns a message that names the subject, or "" if the usual one says enough.
func (c *Cause) message(code Code) string {
	who := "This API key"
	if c.Subject == OrganizationSubject {
		who = "The organization of this API key"
	}
	reason := strings.TrimPrefix(strings.ToUpper(c.Reason), "REASON_")
	switch {
	case reason == "RATE_LIMITED" && c.Quota.Period != "":
		return c.Quota.message(who, cmp.Or(c.DeniedBy, Requests))
	case reason == "NOT_IN_PLAN" && c.Subject == OrganizationSubject:
		return "The plan of this API key's organization doesn't include " + cmp.Or(c.DeniedBy, "this kind of request") + "."
	case reason == "NOT_IN_PLAN" && c.DeniedBy != "":
		return "The plan of this API key doesn't include " + c.DeniedBy + "."
	case c.Subject == NoSubject:
	case reason == "RATE_LIMITED" && (c.DeniedBy == "" || c.DeniedBy == Requests):
		return who + " has reached its rate limit. Please wait a moment and try again."
	case reason == "RATE_LIMITED":
		return who + " has reached its " + c.DeniedBy + " limit. Please wait a moment and try again."
	case reason == "KEY_SUSPENDED":
		return who + " is suspended."
	case reason == "CONCURRENCY_LIMITED" && code == Forbidden:
		return who + " has a tier that allows no concurrent runs."
	case reason == "CONCURRENCY_LIMITED":
		return who + " has as many concurrent runs as its tier allows. Please wait until one of them has finished."
	}
	return ""
}

func (q *Quota) message(who, unit string) string {
	quota := "its " + q.Period + " quota of " + unit
	renews := ". " + renewalSentence(q.Renewal)
	if q.Remaining > 0 {
		return who + " has too little left of " + quota + " for this request" + renews
	}
	return who + " has used up " + quota + renews
}
