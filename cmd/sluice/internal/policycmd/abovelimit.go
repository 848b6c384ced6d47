package policycmd

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A key's requests must also fit its organization's limits, so an entry can't raise a limit above those.

// aboveOrganization returns a sentence for each limit in the entry of r that its organization makes pointless.
func aboveOrganization(p *policy.Policy, r *policy.Resolution) (all []string) {
	if !r.OwnLimits() || r.Organization == nil || r.Organization.Tier == nil || r.Organization.Tier.Shadow() {
		return nil
	}
	own, shared, o := r.Tier, r.Organization.Tier, r.Entry.Override()
	report := func(limit, sharedLimit string) {
		all = append(all, fmt.Sprintf(`"%s" is above "%s" of the organization %s, so it has no effect: raise the organization's limit`,
			limit, sharedLimit, r.Organization.Name))
	}
	if o.Names("") && exceeds(o, own, shared) {
		report(windowsText(own), windowsText(shared))
	}
	for _, name := range meterNames(p, own) {
		if o.Names(name) && !own.Excludes(name) && (shared.Excludes(name) || exceeds(o, own.Meter(name), shared.Meter(name))) {
			report(meterText(own, name), meterText(shared, name))
		}
	}
	if o.NamesRuns() && own.Concurrent() > shared.Concurrent() && !own.UnlimitedRuns() {
		report("runs: "+runsText(own), "runs: "+runsText(shared))
	}
	return all
}

// exceeds reports whether a window that o gives own can never be used up, because of a lower one in shared.
// Both are tiers or meters, and may be nil. An entry with unlimited only leaves the limit to the organization.
func exceeds(o *policy.Override, own, shared *limiter.Tier) bool {
	if own == nil || shared == nil {
		return false
	}
	return slices.ContainsFunc(own.ShownWindows(), func(w limiter.Window) bool {
		return o.NamesWindow(own.MeterName(), w) && slices.ContainsFunc(shared.Windows(), func(other limiter.Window) bool {
			periods := periodsWithin(w, other)
			if shared.KindOf(other).IsBucket() {
				periods++ // it starts full
			}
			return periods*int64(other.Limit) < int64(w.Limit)
		})
	})
}

// organizationWarnings returns the sentences of aboveOrganization for the first few listed keys.
func organizationWarnings(p *policy.Policy) (all []string) {
	const maxShown = 5
	for hash := range p.AllKeys() {
		r := p.Listed(hash)
		for _, text := range aboveOrganization(p, &r) {
			all = append(all, fmt.Sprintf("keys[%d]: %s", r.Index, text))
		}
	}
	slices.Sort(all)
	if len(all) > maxShown {
		all = append(all[:maxShown], fmt.Sprintf("keys: %d more limits are above those of their organizations", len(all)-maxShown))
	}
	return all
}
