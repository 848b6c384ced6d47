package policycmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/admin/health"
)

// This file says where each part of a key's plan comes from, in the order of policy.Layers.

// A source is one layer of a plan, as JSON names it.
type source string

const (
	fromDefault      source = "default"
	fromTier         source = "tier"
	fromOrganization source = "organization"
	fromLookup       source = "lookup"
	fromEntry        source = "entry"
)

func (s source) text() string {
	return map[source]string{
		fromDefault: "by default", fromTier: "from the tier", fromOrganization: "from its organization",
		fromLookup: "from the lookup", fromEntry: "from its entry",
	}[s]
}

// sourcesJSON has the sources of a key's plan.
type sourcesJSON struct {
	Tier         source     `json:"tier"`
	Organization source     `json:"organization,omitempty"`
	RenewsOn     source     `json:"renews_on"`
	TimeZone     source     `json:"time_zone,omitempty"`
	Limits       []keyLimit `json:"limits"` // empty if the key has only its organization's
}

// A keyLimit is one of a key's own limits, with its source.
type keyLimit struct {
	Of     string     `json:"of"`               // requests, concurrent, max_body or a meter's name
	Window *limitJSON `json:"window,omitempty"` // nil: it is no window, or there is none
	Source source     `json:"source"`

	text string
}

// sources returns nil if the key has no tier.
func (k *checkedKey) sources() *sourcesJSON {
	if k.Tier == nil {
		return nil
	}
	s := &sourcesJSON{Tier: k.tierSource(), RenewsOn: k.daySource(), Limits: []keyLimit{}}
	if k.Organization != nil {
		s.Organization = choose(k.listsOrganization, fromEntry, fromLookup)
	}
	if k.OrganizationOnly {
		return s
	}
	if k.Tier.Zone() != nil || k.override().NamesZone() {
		s.TimeZone = choose(k.override().NamesZone(), fromEntry, fromTier)
	}
	s.Limits = k.limits()
	return s
}

func choose(condition bool, yes, no source) source {
	if condition {
		return yes
	}
	return no
}

// override returns the limits in the key's entry, or nil.
func (k *checkedKey) override() *policy.Override {
	return cmp.Or(k.Entry, new(policy.Layer)).Override()
}

// hasOwnLookup reports whether the application has returned a tier or limits for the key itself.
func (k *checkedKey) hasOwnLookup() bool {
	return k.application.Tier != nil && k.application.Counts != account.SharedCount
}

func (k *checkedKey) tierSource() source {
	switch {
	case k.OrganizationOnly:
		return fromOrganization
	case k.Known && k.Entry.Tier != nil:
		return fromEntry
	case k.hasOwnLookup():
		return fromLookup
	}
	return choose(k.Organization != nil, fromOrganization, fromDefault)
}

func (k *checkedKey) daySource() source {
	switch {
	case k.RenewsOn == 0:
		return fromDefault
	case k.OrganizationOnly:
		return fromOrganization
	case k.Known && k.Entry.RenewsOn != 0:
		return fromEntry
	}
	return choose(k.Organization != nil && k.Organization.RenewsOn == k.RenewsOn, fromOrganization, fromLookup)
}

// limits returns the key's own limits. A key that has its tier from its organization has only those that
// its entry names.
func (k *checkedKey) limits() []keyLimit {
	t, o := k.Tier, k.override()
	base, _ := k.policy.Tier(t.Name()) // nil if the application has returned only limits
	all := k.allowance("", t, base)
	for _, name := range meterNames(k.policy, t) {
		var inherited *limiter.Tier
		if base != nil {
			inherited = base.Meter(name)
		}
		all = append(all, k.allowance(name, t.Meter(name), inherited)...)
	}
	runs := choose(base != nil && runsText(base) == runsText(t), fromTier, fromLookup)
	all = append(all, keyLimit{Of: "concurrent", Source: choose(o.NamesRuns(), fromEntry, runs), text: "runs: " + runsText(t)})
	if k.tierSource() == fromOrganization {
		all = slices.DeleteFunc(all, func(l keyLimit) bool { return l.Source != fromEntry })
	}
	if most := k.maxBody(); most > 0 {
		inherited := choose(k.Organization != nil && k.Organization.Tier != nil && !policy.IsCallLimits(k.Organization.Tier.Name()), fromOrganization, fromDefault)
		all = append(all, keyLimit{Of: "max_body", Source: choose(base != nil, fromTier, inherited), text: fmt.Sprintf("max body: %d bytes", most)})
	}
	return all
}

// allowance returns the key's limits for its requests (meter is "") or for a meter. t has them, and inherited
// has those of the key's tier. Both may be nil.
func (k *checkedKey) allowance(meter string, t, inherited *limiter.Tier) (all []keyLimit) {
	of, o := cmp.Or(meter, contract.Requests), k.override()
	if !isLimited(t) {
		limit := keyLimit{Of: of, Source: choose(policy.IsCallLimits(k.Tier.Name()) || isLimited(inherited), fromLookup, fromTier), text: windowsText(t)}
		if meter != "" {
			limit.text = meterText(k.Tier, meter)
		}
		if policy.IsCallLimits(k.Tier.Name()) && k.Tier.Excludes(meter) {
			limit.Source = fromDefault // see Policy.WithoutUnsold
		}
		limit.Source = choose(o.Names(meter), fromEntry, limit.Source)
		return []keyLimit{limit}
	}
	for _, w := range t.ShownWindows() {
		from := choose(inherited != nil && slices.Contains(inherited.Windows(), w), fromTier, fromLookup)
		all = append(all, keyLimit{of, new(limitToJSON(w, t.KindOf(w))), choose(o.NamesWindow(meter, w), fromEntry, from), windowText(t, w)})
	}
	return all
}

// maxBody returns the size of the key's largest request body, or 0.
func (k *checkedKey) maxBody() int64 {
	plan := account.OfKey(&k.Resolution)
	if k.LookUp {
		plan = k.application
	}
	return plan.MaxBody(k.policy)
}

// limitRows returns a table of the key's own limits and its billing day, with their sources.
func (k *checkedKey) limitRows(s *sourcesJSON) (rows [][]string) {
	for _, l := range s.Limits {
		rows = append(rows, []string{"", l.text, l.Source.text()})
	}
	if s.TimeZone == fromEntry {
		rows = append(rows, []string{"", "time zone: " + k.Tier.Zone().String(), s.TimeZone.text()})
	}
	if day := cmp.Or(uint32(k.RenewsOn), health.RenewalDay(k.Tier)); day > 0 {
		rows = append(rows, []string{"", "renews on " + cli.RenewalText(day), s.RenewsOn.text()})
	}
	if len(rows) > 0 {
		rows[0][0] = "limits"
	}
	return rows
}
