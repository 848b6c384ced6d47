package contract

import "time"

// ShowsLimits reports whether a response may have rate limit headers if its decision has this reason,
// as in [Cause]. A request that is rejected for its key, or because a node has no room, was never
// compared with a count.
func ShowsLimits(reason string) bool {
	switch reason {
	case "key_unknown", "key_revoked", "key_suspended", "lookup_pending", "table_full":
		return false
	}
	return true
}

// A Plain chooses the limit that the plain X-RateLimit-Limit, -Remaining and -Reset headers describe,
// as opposed to those with a meter's name. That is the first of these that exists:
//
//  1. the meter that denied the request
//  2. the request windows
//  3. the meter with the fewest units left, among those of which the request takes any
//
// A shadow tier's limit is chosen only if there is no enforced one. If there is none at all, a response
// has no plain headers. clients/cases.json pins this rule for all languages.
type Plain struct {
	HasWindows bool   // the decision has a limit on requests
	Shadow     bool   // that limit, or the meter that has been chosen, is a shadow tier's
	DeniedBy   string // as in [Cause]

	denied    bool // the meter DeniedBy is chosen
	chosen    bool // another one is, with these numbers
	remaining uint32
	reset     time.Duration
}

// Prefers reports whether a meter, of which the request takes so many units, is a better choice than
// the request windows and the meters before it. shadow says that its limit is a shadow tier's. Call it
// for each meter in alphabetical order, and show the last one for which it returns true.
func (p *Plain) Prefers(meter string, units uint32, state RateLimit, shadow bool) bool {
	switch {
	case state.Limit == 0:
		return false
	case meter == p.DeniedBy:
		p.denied = true
		return true
	case p.denied || units == 0:
		return false
	case (p.HasWindows || p.chosen) && shadow != p.Shadow:
		if shadow {
			return false
		}
	case !p.chosen && p.HasWindows:
		return false
	case p.chosen && (state.Remaining > p.remaining || state.Remaining == p.remaining && state.Reset <= p.reset):
		return false
	}
	p.chosen, p.Shadow, p.remaining, p.reset = true, shadow, state.Remaining, state.Reset
	return true
}
