package contract

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The headers of the contract, as its page spells them. Names of headers have no
// case; net/http writes X-Ratelimit-Limit over HTTP/1 unless [Spell] is used.
const (
	HeaderLimit      = "X-RateLimit-Limit"
	HeaderRemaining  = "X-RateLimit-Remaining"
	HeaderReset      = "X-RateLimit-Reset"
	HeaderRetryAfter = "Retry-After"
	HeaderRequestID  = "X-Request-Id"
)

// HeaderShouldRetry is sent with the value false when [IsLongWait] is true of Retry-After. It tells
// the OpenAI and Anthropic SDKs to return the error. Some of them would otherwise sleep for the
// whole wait, even if that is weeks.
const HeaderShouldRetry = "X-Should-Retry"

// IsLongWait reports whether wait is above 120 seconds, which is too long for an automatic retry.
func IsLongWait(wait time.Duration) bool { return wait > 120*time.Second }

// The X-RateLimit headers as net/http has them in an http.Header.
const (
	limitField     = "X-Ratelimit-Limit"
	remainingField = "X-Ratelimit-Remaining"
	resetField     = "X-Ratelimit-Reset"
)

// Challenge is the value of WWW-Authenticate on a 401. It says that the key is sent as a bearer token.
const Challenge = `Bearer realm="api"`

// SetChallenge sets WWW-Authenticate to [Challenge] unless h has that header. HTTP requires it on each 401.
func SetChallenge(h http.Header) {
	if h.Get("WWW-Authenticate") == "" {
		h.Set("WWW-Authenticate", Challenge)
	}
}

// A RateLimit is what the headers of a response say about a decision.
type RateLimit struct {
	Limit     uint32 // units in the binding window
	Remaining uint32 // units that would pass now
	// Reset is how long until Remaining next grows; on a denial, RetryAfter.
	Reset time.Duration
	// RetryAfter is how long until the denied request would pass. 0: it was
	// allowed, or no wait helps.
	RetryAfter time.Duration
}

// Set writes the X-RateLimit headers to h, and calls [SetRetryAfter] if there is a wait. now is the wall clock. It
// replaces what h has. Without a wait it leaves Retry-After as it is, since a response that was let through
// may have its own.
//
// X-RateLimit-Reset is now plus Reset, in Unix seconds. Both that and Retry-After are rounded up: a client
// that waits for either after a denial never waits too short, and less than a second too long.
//
// For the reset of a calendar window to be exactly midnight, make Reset the decision's ResetAt.Sub(now).
func (r RateLimit) Set(h http.Header, now time.Time) {
	var room [40]byte // for all three, as one text takes one allocation
	digits := strconv.AppendUint(room[:0], uint64(r.Limit), 10)
	remaining := len(digits)
	digits = strconv.AppendUint(digits, uint64(r.Remaining), 10)
	reset := len(digits)
	text := string(strconv.AppendInt(digits, r.ResetUnix(now), 10))
	values := []string{text[:remaining], text[remaining:reset], text[reset:]}
	h[limitField], h[remainingField], h[resetField] = values[0:1:1], values[1:2:2], values[2:3:3]
	if r.RetryAfter > 0 {
		SetRetryAfter(h, r.RetryAfter)
	}
}

// ResetUnix returns the value of X-RateLimit-Reset: see Set.
func (r RateLimit) ResetUnix(now time.Time) int64 { return ceilUnix(now.Add(max(r.Reset, 0))) }

// Spell makes HTTP/1 send the X-RateLimit headers, also those of meters, as the contract spells them, for people and scripts that
// compare them by the letter. Call it just before the response is written: afterwards h.Get does not find
// them.
func Spell(h http.Header) {
	for name, values := range h {
		for _, f := range [...]struct{ canonical, spelled string }{
			{limitField, HeaderLimit}, {remainingField, HeaderRemaining}, {resetField, HeaderReset},
		} {
			if meter, ok := strings.CutPrefix(name, f.canonical); ok && (meter == "" || meter[0] == '-') {
				delete(h, name)
				h[f.spelled+meter] = values
			}
		}
	}
}

// SetRetryAfter sets Retry-After to d in whole seconds, rounded up, but at least 1. If d is a long
// wait (see [IsLongWait]), it also sets X-Should-Retry to false.
func SetRetryAfter(h http.Header, d time.Duration) {
	seconds := int64(d / time.Second)
	if d%time.Second > 0 {
		seconds++
	}
	values := []string{strconv.FormatInt(max(seconds, 1), 10), "false"} // one allocation for both
	h[HeaderRetryAfter] = values[0:1:1]
	if IsLongWait(d) {
		h[HeaderShouldRetry] = values[1:]
	}
}

// ceilUnix returns t in Unix seconds, rounded up.
func ceilUnix(t time.Time) int64 {
	if t.Nanosecond() > 0 {
		return t.Unix() + 1
	}
	return t.Unix()
}

// UnavailableRetryAfter returns the wait for the Retry-After of a 503: 30 to 60 seconds, in proportion to u,
// a random number from [0, 1). So the clients of an outage do not all come back at once.
func UnavailableRetryAfter(u float64) time.Duration {
	const least, spread = 30 * time.Second, 30 * time.Second
	if !(u > 0) { // also NaN
		return least
	}
	return least + time.Duration(min(u, 1)*float64(spread))
}

// maxRequestID is the length of the longest request id, in bytes.
const maxRequestID = 128

// ValidRequestID reports whether id may be used as a request id: 1 to 128 characters of A-Z, a-z, 0-9, dot,
// underscore and hyphen. The caller must replace any other before it reaches a log or a header.
func ValidRequestID(id string) bool {
	if id == "" || len(id) > maxRequestID {
		return false
	}
	for i := range len(id) {
		switch c := id[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}

// TellsKey reports whether a request id reveals an API key, so that no log may have it: if it equals the key
// or, for a key of 16 bytes or more, contains it.
func TellsKey(id, key string) bool {
	return key != "" && (id == key || len(key) >= 16 && strings.Contains(id, key))
}
