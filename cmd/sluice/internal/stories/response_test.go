package stories

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

// A response is the outcome of a request.
type response struct {
	visible
	lease string // the ID that the API got for a job's worker
}

// visible is what the customer sees of a response. Missing headers are zero.
type visible struct {
	status      int
	limit, left int
	reset       int64 // in Unix seconds
	tokensLeft  int
	retryAfter  int  // in seconds
	noRetry     bool // X-Should-Retry is false
	code        contract.Code
	message     string
}

func (v visible) String() string {
	return fmt.Sprintf("%d, %d of %d left, reset %s, %d tokens left, Retry-After %d, no retry %t, %s %q", v.status, v.left, v.limit,
		time.Unix(v.reset, 0).UTC().Format(time.Stamp), v.tokensLeft, v.retryAfter, v.noRetry, v.code, v.message)
}

func readResponse(status int, h http.Header, body []byte) visible {
	number := func(name string) int {
		n, _ := strconv.Atoi(h.Get(name))
		return n
	}
	v := visible{
		status: status, limit: number("X-RateLimit-Limit"), left: number("X-RateLimit-Remaining"), reset: int64(number("X-RateLimit-Reset")),
		tokensLeft: number("X-RateLimit-Remaining-Tokens"), retryAfter: number("Retry-After"), noRetry: h.Get("X-Should-Retry") == "false",
	}
	if e, ok := contract.ParseBody(body); ok {
		v.code, v.message = e.Error, e.Message
	}
	return v
}

// An expectation says what a customer must see.
type expectation interface {
	check(c *customer, k kind, got visible) error
}

func compare(got, want visible) error {
	if got != want {
		return fmt.Errorf("got %v\nwant %v", got, want)
	}
	return nil
}

// passes expects the API's own response, with these rate limit headers.
type passes struct {
	limit, left int
	reset       time.Time
	tokensLeft  int
}

func (p passes) check(_ *customer, k kind, got visible) error {
	return compare(got, visible{status: k.status(), limit: p.limit, left: p.left, reset: p.reset.Unix(), tokensLeft: p.tokensLeft})
}

// passesAtAnyReset is passes for a request whose reset depends on how long lookups have taken.
type passesAtAnyReset passes

func (p passesAtAnyReset) check(c *customer, k kind, got visible) error {
	p.reset = time.Unix(got.reset, 0)
	return passes(p).check(c, k, got)
}

// denied expects an error with these headers.
type denied struct {
	by          subject
	why         cause
	limit, left int
	reset       time.Time
	retryAfter  int
	noRetry     bool
}

// A subject is whose limit or status a message names.
type subject int

const (
	thePlan subject = iota // the organization, or the key if it has none
	theKey
)

// A cause is a kind of denial.
type cause struct {
	status int
	code   contract.Code
	text   string // follows the subject; "" if the message never names one
	alone  string // the whole message for a key without an organization, if it names no subject
}

var (
	rateLimit = cause{
		429, contract.RateLimitExceeded, "has reached its rate limit. Please wait a moment and try again.",
		contract.Error{Code: contract.RateLimitExceeded}.Body().Message,
	}
	concurrency   = cause{429, contract.RateLimitExceeded, "has as many concurrent runs as its tier allows. Please wait until one of them has finished.", ""}
	requestQuota  = cause{429, contract.RateLimitExceeded, "has used up its monthly quota of requests. It renews on 2000-02-01 at 00:00 UTC.", ""}
	tokenQuota    = cause{429, contract.RateLimitExceeded, "has used up its monthly quota of tokens. It renews on 2000-02-01 at 00:00 UTC.", ""}
	suspension    = cause{403, contract.Forbidden, "is suspended.", ""}
	unverifiedKey = cause{503, contract.ServiceUnavailable, "", "This API key could not be verified yet. Please try again in a second."}
	unknownKey    = cause{401, contract.InvalidAPIKey, "", contract.Error{Code: contract.InvalidAPIKey}.Body().Message}
)

func (d denied) check(c *customer, _ kind, got visible) error {
	want := visible{
		status: c.way.status(d.why.status, false), limit: d.limit, left: d.left, reset: d.reset.Unix(), retryAfter: d.retryAfter, noRetry: d.noRetry,
		code: d.why.code, message: d.message(c),
	}
	switch d.why {
	case suspension, unknownKey, unverifiedKey: // no limit was checked, so the numbers are placeholders
		want.limit, want.left, want.reset, want.tokensLeft = got.limit, got.left, got.reset, got.tokensLeft
	case concurrency: // a slot may come free at any time, so the wait is a random hint
		want.retryAfter, want.reset, want.tokensLeft = max(got.retryAfter, 1), got.reset, got.tokensLeft
	}
	return compare(got, want)
}

func (d denied) message(c *customer) string {
	switch {
	case d.why.text == "", c.shape == alone && d.why.alone != "":
		return d.why.alone
	case c.shape == alone || d.by == theKey:
		return "This API key " + d.why.text
	}
	return "The organization of this API key " + d.why.text
}
