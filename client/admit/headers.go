package admit

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// RequestID returns the id for a request with the headers h. That is the client's own if it is
// valid and doesn't contain its API key, as ids are logged. Otherwise it is 128 random bits.
func RequestID(h http.Header) string {
	id := h.Get(contract.HeaderRequestID)
	tellsKey := func(key string) bool { return contract.TellsKey(id, key) }
	if contract.ValidRequestID(id) && !slices.ContainsFunc(contract.Credentials(h), tellsKey) {
		return id
	}
	var b [16]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// Numbers describe the request windows or a meter.
type Numbers struct {
	contract.RateLimit
	ResetAt time.Time // as in client.Decision
	Shadow  bool      // the limit is a shadow tier's, and so is not enforced
}

// isTighterThan reports whether l is the better one to show. An enforced limit is tighter than a shadow tier's.
func (l *Numbers) isTighterThan(other *Numbers) bool {
	switch {
	case l.Limit == 0 || other.Limit == 0:
		return l.Limit > 0
	case l.Shadow != other.Shadow:
		return other.Shadow
	}
	return l.Remaining < other.Remaining || l.Remaining == other.Remaining && l.Reset > other.Reset
}

// Origin returns the time to pass as now to whatever adds Reset to it. The sum is then exactly the
// end of a period, however long ago the node decided.
func (l *Numbers) Origin(now time.Time) time.Time {
	if l.ResetAt.IsZero() {
		return now
	}
	return l.ResetAt.Add(-l.Reset)
}

// Limits are the numbers for the rate-limit headers of a response.
type Limits struct {
	Plain    Numbers      // for the headers without a meter's name: see contract.Plain. Zero if there are none
	Requests Numbers      // zero if requests aren't limited, or if the limit is unknown
	Meters   []MeterLimit // of the meters that the request named and that have a limit
	denied   bool
}

// A MeterLimit has the numbers of one meter.
type MeterLimit struct {
	Numbers
	Name   string
	denies bool
}

// Limits returns the numbers for the response to v's request. There are none unless the request was
// compared with its limits: without a decision, nobody knows what the key has left.
func (v *Verdict) Limits() Limits {
	d := &v.Decision
	limits := Limits{denied: !v.Allowed}
	if !contract.ShowsLimits(v.Reason.String()) {
		return limits
	}
	if d.Limit > 0 {
		limits.Requests = Numbers{contract.RateLimit{Limit: d.Limit, Remaining: d.Remaining, Reset: d.Reset}, d.ResetAt, d.Shadow}
	}
	limits.Plain = limits.Requests
	plain := contract.Plain{HasWindows: d.Limit > 0, Shadow: d.Shadow, DeniedBy: d.DeniedBy}
	named := v.meters
	for i := range v.checks {
		named = named.And(v.checks[i].Meters)
	}
	for name, units := range named.All() {
		state := d.Meters[name]
		if state.Limit == 0 {
			continue
		}
		numbers := Numbers{contract.RateLimit{Limit: state.Limit, Remaining: state.Remaining, Reset: state.Reset}, state.ResetAt, v.isShadow(name)}
		limits.Meters = append(limits.Meters, MeterLimit{numbers, name, state.Reason != client.NotDenied})
		if plain.Prefers(name, units, numbers.RateLimit, numbers.Shadow) {
			limits.Plain = numbers
		}
	}
	if v.lock > 0 {
		limits.Plain = v.lockedNumbers(limits.Plain)
	}
	return limits
}

// isShadow reports whether only shadow tiers limit a meter.
func (v *Verdict) isShadow(meter string) bool {
	if len(v.checks) <= 1 {
		return v.Decision.Shadow
	}
	_, each := v.decisions()
	return len(each) > 0 && !slices.ContainsFunc(each, func(d client.Decision) bool { return !d.Shadow && d.Meters[meter].Limit > 0 })
}

// lockedNumbers returns the plain numbers for a client that a Lockout blocks, in place of shown. The lockout's meter
// is not among those that the request named, and its lock may outlast the limit that has denied the request.
func (v *Verdict) lockedNumbers(shown Numbers) Numbers {
	d := &v.Decision
	limit := cmp.Or(d.Meters[d.DeniedBy].Limit, shown.Limit)
	return Numbers{contract.RateLimit{Limit: limit, Reset: d.Reset}, d.ResetAt, false}
}

// Tightest combines the limits of two middlewares that have both allowed a request.
func (l *Limits) Tightest(other Limits) Limits {
	both := *l
	if other.Plain.isTighterThan(&l.Plain) {
		both.Plain, both.Requests = other.Plain, other.Requests
	}
	both.Meters = slices.Clone(l.Meters)
	for _, m := range other.Meters {
		if i := slices.IndexFunc(both.Meters, func(own MeterLimit) bool { return own.Name == m.Name }); i < 0 {
			both.Meters = append(both.Meters, m)
		} else if m.isTighterThan(&both.Meters[i].Numbers) {
			both.Meters[i] = m
		}
	}
	return both
}

// Set sets the headers in h, and returns the names of those about meters. Where an outer middleware
// has set tighter numbers, they stay unless this limit denies the request. A shadow tier's numbers
// replace none. A limit that is absent or unknown gets no headers.
func (l *Limits) Set(h http.Header, now time.Time) (meterHeaders []string) {
	if l.Plain.Limit > 0 && (l.denied || l.Plain.replaces(h, "X-Ratelimit-Limit", "X-Ratelimit-Remaining", "X-Ratelimit-Reset", now)) {
		l.Plain.Set(h, l.Plain.Origin(now))
	}
	for _, m := range l.Meters {
		limit, remaining, reset := contract.MeterHeaders(m.Name)
		if m.denies || m.replaces(h, limit, remaining, reset, now) {
			m.SetMeter(h, m.Name, m.Origin(now))
		}
		meterHeaders = append(meterHeaders, limit, remaining, reset)
	}
	return meterHeaders
}

// replaces reports whether l takes the place of what h has in the headers with these names.
func (l *Numbers) replaces(h http.Header, limit, remaining, reset string, now time.Time) bool {
	if l.Shadow {
		return len(h[limit])+len(h[remaining])+len(h[reset]) == 0
	}
	return !showsTighter(h, remaining, reset, *l, now)
}

// showsTighter reports whether the headers with the names remaining and reset say that less is left
// than in limit, or as much with a later reset.
func showsTighter(h http.Header, remaining, reset string, limit Numbers, now time.Time) bool {
	shown := h.Get(remaining)
	if shown == "" {
		return false
	}
	left, err := strconv.ParseUint(shown, 10, 32)
	until, _ := strconv.ParseInt(h.Get(reset), 10, 64)
	return err == nil && (uint32(left) < limit.Remaining || uint32(left) == limit.Remaining && until > limit.ResetUnix(limit.Origin(now)))
}
