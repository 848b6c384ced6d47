// Package answer converts a decision into what an API's clients see: the rate limit headers, and
// the error of a denial. /v1/auth, the JSON methods and Envoy's two services share it.
package answer

import (
	"encoding/hex"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
)

// A Header is one header, with its name as net/http spells it. Headers are lists, as a map would take a twentieth of the time for a call of Envoy.
type Header struct{ Name, Value string }

// Set sets headers in h.
func Set(h http.Header, headers []Header) {
	values := make([]string, len(headers))
	for i, header := range headers {
		values[i] = header.Value
		h[header.Name] = values[i : i+1 : i+1]
	}
}

// Headers makes the headers of results. Service is required. Its methods append to the list that they get, and return that.
type Headers struct {
	Service *decide.Service
	Fields  bool // also RateLimit and RateLimit-Policy of the IETF's draft, for results that have their windows
}

// PlainMeter returns the meter that the plain X-RateLimit-* headers of r describe. It returns nil if
// they describe the request windows, or nothing.
func PlainMeter(r *decide.Result) (shown *limiter.Meter) {
	if len(r.Meters) == 0 {
		return nil
	}
	plain := contract.Plain{HasWindows: r.Limit > 0, Shadow: r.Shadow, DeniedBy: r.DeniedBy()}
	for i := range r.Meters {
		m := &r.Meters[i]
		if plain.Prefers(m.Name, uint32(m.Cost), contract.RateLimit{Limit: m.Limit, Remaining: m.Remaining, Reset: m.Reset}, m.Shadow) {
			shown = m
		}
	}
	return shown
}

// Append appends X-RateLimit-*, also those of meters, and Retry-After as r says. A limit that the key doesn't have gets
// no headers. It returns the longer list. r.Err must be nil. With w.Fields the windows that r lists, also
// those of meters, get the IETF's headers too.
func (w Headers) Append(to []Header, r *decide.Result) []Header {
	wait := r.SuggestedWait()
	if passes, why, _ := r.Verdict(); !passes && !contract.ShowsLimits(why.String()) {
		return appendWait(to, wait)
	}
	if m := PlainMeter(r); m != nil {
		to = appendNumbers(to, m.Limit, m.Remaining, r.ResetUnixOf(m))
	} else if r.Limit > 0 {
		to = appendNumbers(to, r.Limit, r.Remaining, r.ResetUnix)
	}
	for i := range r.Meters {
		if m := &r.Meters[i]; m.Limit > 0 {
			to = appendNumbers(to, m.Limit, m.Remaining, r.ResetUnixOf(m))
			last := to[len(to)-3:]
			last[0].Name, last[1].Name, last[2].Name = contract.MeterHeaders(m.Name)
		}
	}
	if w.Fields {
		to = appendFields(to, r.Windows, r.Meters, wait)
	}
	return appendWait(to, wait)
}

// AppendWindow is Append for a limit that a port has worked out by itself, which may be 0.
func (w Headers) AppendWindow(to []Header, of limiter.WindowState) []Header {
	to = appendNumbers(to, of.Limit, of.Remaining, contract.RateLimit{Reset: of.Reset}.ResetUnix(w.Service.Now()))
	if w.Fields {
		to = appendFields(to, []limiter.WindowState{of}, nil, 0)
	}
	return appendWait(to, of.RetryAfter)
}

// ForClient appends all headers that the API's client gets with r. It also returns the error that the client gets, which
// has no Code if the request may pass. r.Err must be nil.
func (w Headers) ForClient(to []Header, r *decide.Result) (_ []Header, denial contract.Error) {
	passes, why, _ := r.Verdict()
	to = w.Append(to, r)
	if passes {
		return to, denial
	}
	denial = contract.Explain(r.Cause())
	if denial.Code == contract.ServiceUnavailable && why != limiter.ReasonLookupPending {
		to = slices.DeleteFunc(to, func(h Header) bool {
			return h.Name == contract.HeaderRetryAfter || h.Name == contract.HeaderShouldRetry
		})
		to = appendWait(to, contract.UnavailableRetryAfter(rand.Float64()))
	}
	return to, denial
}

// WouldDeny describes a would-be denial for a proxy's access log, without spaces or quotes:
// rate_limited;subject=key;identity=2be1cf1bc10dd57ab060036955bad8dc. The organization's ID or the
// key's SHA-256 follows if it is known, because nodes can't turn an identity into either after a restart.
func WouldDeny(w *decide.WouldDeny) string {
	mark := w.Reason.String() + ";subject=" + w.SubjectName() + ";identity=" + w.Identity().String()
	if hash, ok := w.SHA256(); ok {
		return mark + ";sha256=" + hex.EncodeToString(hash[:])
	}
	if w.Organization != "" {
		return mark + ";organization=" + url.QueryEscape(w.Organization)
	}
	return mark
}

// appendNumbers appends X-RateLimit-Limit, -Remaining and -Reset, in this order. resetUnix is in Unix seconds.
func appendNumbers(to []Header, limit, remaining uint32, resetUnix int64) []Header {
	var room [40]byte // for all three, as one text takes one allocation
	digits := strconv.AppendUint(room[:0], uint64(limit), 10)
	second := len(digits)
	digits = strconv.AppendUint(digits, uint64(remaining), 10)
	third := len(digits)
	text := string(strconv.AppendInt(digits, resetUnix, 10))
	return append(to, Header{"X-Ratelimit-Limit", text[:second]}, Header{"X-Ratelimit-Remaining", text[second:third]}, Header{"X-Ratelimit-Reset", text[third:]})
}

// appendWait appends Retry-After, unless wait is 0. A long wait also gets X-Should-Retry.
func appendWait(to []Header, wait time.Duration) []Header {
	if wait <= 0 {
		return to
	}
	retryAfter := Header{contract.HeaderRetryAfter, strconv.FormatInt(seconds(wait), 10)}
	if contract.IsLongWait(wait) {
		return append(to, retryAfter, Header{contract.HeaderShouldRetry, "false"})
	}
	return append(to, retryAfter)
}
