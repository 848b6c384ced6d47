package policycmd

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/admin/health"
)

// This file shows the limits of a tier, in text and JSON. It shows no number for a limit that is absent.

// The policy's words for such limits.
const (
	unlimited = "unlimited"
	none      = "none"
)

// tierJSON is a tier of a policyJSON.
type tierJSON struct {
	Name          string      `json:"name"`
	Windows       []limitJSON `json:"windows"`    // empty: requests are unlimited
	Concurrent    uint32      `json:"concurrent"` // 0: none, unless UnlimitedRuns is set
	UnlimitedRuns bool        `json:"unlimited_runs,omitempty"`
	MaxBody       int64       `json:"max_body_bytes,omitempty"`
	Shadow        bool        `json:"shadow,omitempty"`
	AnyKey        bool        `json:"any_key,omitempty"`

	TimeZone        string                 `json:"time_zone,omitempty"`
	Meters          map[string][]limitJSON `json:"meters,omitempty"` // those with a limit
	UnlimitedMeters []string               `json:"unlimited_meters,omitempty"`
	ExcludedMeters  []string               `json:"excluded_meters,omitempty"` // those that are none
}

// limitJSON is a window of a tier: so many units per so many milliseconds.
type limitJSON struct {
	Limit    uint32 `json:"limit"`
	PerMS    int64  `json:"per_ms"`
	Calendar string `json:"calendar,omitempty"` // "": it is no calendar window
	cli.KindJSON
}

func limitToJSON(w limiter.Window, kind limiter.Kind) limitJSON {
	return limitJSON{w.Limit, w.Per.Milliseconds(), health.Calendar(w), cli.KindToJSON(kind)}
}

// tierToJSON returns t, a tier of p or of one of its keys, as `policy check -o json` prints it.
func tierToJSON(p *policy.Policy, t *limiter.Tier) tierJSON {
	tier := tierJSON{
		Name: t.Name(), Windows: limitsToJSON(t), UnlimitedRuns: t.UnlimitedRuns(), MaxBody: t.MaxBody(), Shadow: t.Shadow(),
		TimeZone: timezone.Name(t.Zone()), Meters: make(map[string][]limitJSON), ExcludedMeters: t.Excluded(),
	}
	if !t.UnlimitedRuns() {
		tier.Concurrent = t.Concurrent()
	}
	for _, name := range meterNames(p, t) {
		if m := t.Meter(name); isLimited(m) {
			tier.Meters[name] = limitsToJSON(m)
		} else if !t.Excludes(name) {
			tier.UnlimitedMeters = append(tier.UnlimitedMeters, name)
		}
	}
	return tier
}

func limitsToJSON(t *limiter.Tier) []limitJSON {
	all := []limitJSON{}
	for _, w := range t.ShownWindows() {
		all = append(all, limitToJSON(w, t.KindOf(w)))
	}
	return all
}

// isLimited reports whether t, a tier or a meter, has a window to show. t may be nil.
func isLimited(t *limiter.Tier) bool { return t != nil && t.ShownLimit() > 0 }

// meterNames returns the meters to show for t, sorted: its own, and for a plan all that the policy has.
func meterNames(p *policy.Policy, t *limiter.Tier) []string {
	names := slices.Clone(t.Excluded())
	for _, m := range t.Meters() {
		names = append(names, m.MeterName())
	}
	if !p.AcceptsAnyKey(t.Name()) {
		names = append(names, p.Meters()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// printTiers writes a table with a row for each tier of p, and one for each of its meters.
func printTiers(w io.Writer, p *policy.Policy) {
	rows := [][]string{{"tier", "windows", "runs", "max body"}}
	for _, tier := range p.Tiers() {
		name := tier.Name() + cli.TextUnless(tier != p.DefaultTier(), " (default)") + cli.TextUnless(!tier.Shadow(), " (shadow)")
		name += cli.TextUnless(!p.AcceptsAnyKey(tier.Name()), " (any key)")
		body := "any"
		if n := tier.MaxBody(); n > 0 {
			body = fmt.Sprintf("%d bytes", n)
		}
		rows = append(rows, []string{name, windowsText(tier), runsText(tier), body})
		for _, meter := range meterNames(p, tier) {
			rows = append(rows, []string{"", meterText(tier, meter), "", ""})
		}
	}
	cli.PrintTable(w, "", rows)
}

// windowsText returns the windows of t in the order of the file.
func windowsText(t *limiter.Tier) string {
	if !isLimited(t) {
		return unlimited + " requests"
	}
	var windows []string
	for _, w := range t.ShownWindows() {
		windows = append(windows, windowText(t, w))
	}
	return strings.Join(windows, ", ")
}

// windowText returns w, which is a window of t.
func windowText(t *limiter.Tier, w limiter.Window) string {
	text := cli.MeterWindowText(t.MeterName(), w, t.KindOf(w))
	if (w.IsCalendar() || t.Kind().Fixed) && t.Zone() != nil {
		text += " (" + t.Zone().String() + ")"
	}
	return text
}

// meterText returns what t allows of a meter.
func meterText(t *limiter.Tier, name string) string {
	switch m := t.Meter(name); {
	case t.Excludes(name):
		return name + ": " + none
	case isLimited(m):
		return windowsText(m)
	}
	return name + ": " + unlimited
}

// runsText returns the value of concurrent for t.
func runsText(t *limiter.Tier) string {
	switch {
	case t.UnlimitedRuns():
		return unlimited
	case t.Concurrent() == 0:
		return none
	}
	return fmt.Sprint(t.Concurrent())
}

// exemptionWarnings returns a warning if keys have a placeholder as their own rate limit, and keep a quota.
func exemptionWarnings(p *policy.Policy) []string {
	var indexes []uint32
	for hash := range p.AllKeys() {
		r := p.Listed(hash)
		isExempt := func(w limiter.Window) bool { return w.IsPlaceholder() && r.Entry.Override().NamesWindow("", w) }
		isKept := func(w limiter.Window) bool { return !r.Entry.Override().NamesWindow("", w) }
		if slices.ContainsFunc(r.Tier.Windows(), isExempt) && slices.ContainsFunc(r.Tier.Windows(), isKept) {
			indexes = append(indexes, r.Index)
		}
	}
	slices.Sort(indexes)
	var paths []string
	for _, i := range indexes {
		paths = append(paths, fmt.Sprintf("keys[%d].windows", i))
	}
	return fieldWarnings(paths, "this lifts only the rate limit, and the key keeps the quotas of its tier. To lift those too, write windows: unlimited")
}

// placeholderWarnings returns a warning if tiers have windows that stand for "no limit".
func placeholderWarnings(p *policy.Policy) []string {
	var paths []string
	for _, t := range p.Tiers() {
		if slices.ContainsFunc(t.Windows(), limiter.Window.IsPlaceholder) {
			paths = append(paths, "tiers."+t.Name()+".windows")
		}
		for _, m := range t.Meters() {
			if slices.ContainsFunc(m.Windows(), limiter.Window.IsPlaceholder) {
				paths = append(paths, "tiers."+t.Name()+".meters."+m.MeterName())
			}
		}
	}
	return fieldWarnings(paths, "a window with the highest possible limit is shown as no limit. "+
		"Once all nodes and gateways run this release, remove the window, or write unlimited if it is the only one")
}
