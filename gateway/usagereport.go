package gateway

import (
	"cmp"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter"
)

// A usageReport is the response of a route with ShowUsage.
type usageReport struct {
	keyUsage
	Organization *keyUsage `json:"organization,omitempty"`
	Exact        bool      `json:"exact"` // false: the nodes may have lost earlier requests

	tightest client.Decision // for the rate-limit headers
}

// add adds the decisions about the key and its organization, which were made at now.
func (r *usageReport) add(all client.AllDecision, now time.Time) {
	r.keyUsage.add(all.Each[0], now)
	if len(all.Each) > 1 {
		r.Organization = cmp.Or(r.Organization, &keyUsage{})
		r.Organization.add(all.Each[1], now)
	}
	for i, d := range all.Each {
		r.Exact = r.Exact && d.Exactness == client.Exact
		all.Each[i].Allowed = true // so that the fewest requests left decide, and not an empty meter
	}
	r.tightest = all.Tightest()
}

// A keyUsage has the windows of an API key or an organization.
type keyUsage struct {
	Windows []windowUsage            `json:"windows"`
	Meters  map[string][]windowUsage `json:"meters"`
}

func (u *keyUsage) add(d client.Decision, now time.Time) {
	convert := func(windows []client.WindowState) []windowUsage {
		all := []windowUsage{} // not null in JSON
		for _, w := range windows {
			all = append(all, windowUsageOf(w, now))
		}
		return all
	}
	u.Windows = convert(d.Windows)
	if u.Meters == nil {
		u.Meters = map[string][]windowUsage{}
	}
	for name, m := range d.Meters {
		if len(m.Windows) > 0 {
			u.Meters[name] = convert(m.Windows)
		}
	}
}

type windowUsage struct {
	Limit        uint32       `json:"limit"`
	Period       string       `json:"period"`
	Used         uint32       `json:"used"`
	Remaining    uint32       `json:"remaining"`
	ResetSeconds int64        `json:"reset_seconds"`
	ResetAt      string       `json:"reset_at"`
	Refill       *refillUsage `json:"refill,omitempty"`
	Fixed        bool         `json:"fixed,omitempty"`
}

// A refillUsage is the rate of a token bucket.
type refillUsage struct {
	Units  uint32 `json:"units"`
	Period string `json:"period"`
}

// windowUsageOf converts a window that a node reported at now. Both resets are rounded up. The
// reset of a calendar window or a fixed window is the end of its period, even if nothing is used.
func windowUsageOf(w client.WindowState, now time.Time) windowUsage {
	const roundUp = time.Second - 1
	at := now.Add(w.Reset)
	if !w.EndsAt.IsZero() {
		at, w.Reset = w.EndsAt, max(0, w.EndsAt.Sub(now))
	}
	usage := windowUsage{
		Limit: w.Limit, Period: limiter.FormatPeriod(policyPeriod(w)), Used: w.Used, Remaining: w.Remaining,
		ResetSeconds: int64((w.Reset + roundUp) / time.Second),
		ResetAt:      at.Add(roundUp).UTC().Format(time.RFC3339),
		Fixed:        w.Fixed,
	}
	if w.Refill.Units > 0 {
		usage.Refill = &refillUsage{w.Refill.Units, limiter.FormatPeriod(w.Refill.Per)}
	}
	return usage
}

// policyPeriod returns the period of w as a limiter.Window has it.
func policyPeriod(w client.WindowState) time.Duration {
	switch w.Calendar {
	case client.CalendarDay:
		return limiter.CalendarDay
	case client.CalendarMonth:
		return limiter.CalendarMonth
	default:
		return w.Per
	}
}
