package gateway

import (
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A usageReport is a caller's usage. As JSON it is the usage document.
type usageReport struct {
	keyUsage
	Organization *keyUsage   `json:"organization,omitempty"`
	Also         []alsoUsage `json:"also,omitempty"`
	Exact        bool        `json:"exact"` // false: the nodes may have lost earlier requests
}

// An alsoUsage is the customer's count in a limit of some route's also.
type alsoUsage struct {
	Tier string   `json:"tier"`
	By   []string `json:"by"`
	keyUsage
}

// prepare gives an empty report its parts, and returns their sources: the caller's key, any organization
// with a count of its own, and then the items.
func (r *usageReport) prepare(c *route.Caller, items []route.CustomerLimit) []usageSource {
	r.Exact, r.Also = true, make([]alsoUsage, len(items))
	sources := []usageSource{{c.Own(), meterNamesOf(c.Tier), &r.keyUsage}}
	if c.Shared.Tier != nil {
		r.Organization = new(keyUsage)
		sources = append(sources, usageSource{c.Shared, meterNamesOf(c.Shared.Tier), r.Organization})
	} else if c.SharesLimits() {
		r.Organization = &r.keyUsage
	}
	for i, item := range items {
		r.Also[i] = alsoUsage{Tier: item.Tier.Name(), By: item.By}
		sources = append(sources, usageSource{item.Limit, meterNamesOf(item.Tier), &r.Also[i].keyUsage})
	}
	return sources
}

// windows returns all windows for templates. lockout is the meter of on_denial, or "".
func (r *usageReport) windows(lockout string) []template.Window {
	all := r.appendWindows(nil, "")
	if r.Organization != nil {
		all = r.Organization.appendWindows(all, "")
	}
	for i := range r.Also {
		all = r.Also[i].appendWindows(all, r.Also[i].Tier)
	}
	for i := range all {
		all[i].OnlyByName = all[i].Also != "" || all[i].Meter == lockout
	}
	return all
}

// A keyUsage has the windows of an API key, an organization or an item.
type keyUsage struct {
	Windows []windowUsage            `json:"windows"`
	Meters  map[string][]windowUsage `json:"meters"`
}

// add adds a decision that a node made at now.
func (u *keyUsage) add(d *client.Decision, now time.Time) {
	convert := func(unit string, windows []client.WindowState) []windowUsage {
		all := []windowUsage{} // not null in JSON
		for _, w := range windows {
			all = append(all, windowUsageOf(admit.Count{WindowState: w, Unit: unit, Shadow: d.Shadow}, now))
		}
		return all
	}
	u.Windows = convert(contract.Requests, d.Windows)
	if u.Meters == nil {
		u.Meters = map[string][]windowUsage{}
	}
	for name, m := range d.Meters {
		if len(m.Windows) > 0 {
			u.Meters[name] = convert(name, m.Windows)
		}
	}
}

// appendWindows appends the windows of u for templates. also is the tier of the item that has them, or "".
func (u *keyUsage) appendWindows(all []template.Window, also string) []template.Window {
	add := func(windows []windowUsage) {
		for _, w := range windows {
			w.forTemplates.Also = also
			all = append(all, w.forTemplates)
		}
	}
	add(u.Windows)
	for _, name := range slices.Sorted(maps.Keys(u.Meters)) {
		add(u.Meters[name])
	}
	return all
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

	forTemplates template.Window
}

// A refillUsage is the rate of a token bucket.
type refillUsage struct {
	Units  uint32 `json:"units"`
	Period string `json:"period"`
}

// windowUsageOf converts a window that a node reported at now. Both resets are rounded up.
func windowUsageOf(c admit.Count, now time.Time) windowUsage {
	const roundUp = time.Second - 1
	w, window := c.WindowState, templateWindow(&c, now)
	usage := windowUsage{
		Limit: w.Limit, Period: limiter.FormatPeriod(policyPeriod(w)), Used: w.Used, Remaining: w.Remaining,
		ResetSeconds: int64((max(0, window.Reset.Sub(now)) + roundUp) / time.Second),
		ResetAt:      window.Reset.Add(roundUp).UTC().Format(time.RFC3339),
		Fixed:        w.Fixed,
		forTemplates: window,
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
