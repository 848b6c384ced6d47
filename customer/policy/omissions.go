package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/overten/sluice/limiter"
)

// A plan that leaves out what another plan limits could mean "no limit" or "not sold". This file reports
// such omissions. Every tier without any_key is a plan.

// A declaredTier is a tier as the file has it.
type declaredTier struct {
	name   string
	fields mapping
	spec   limiter.TierSpec // without the limits
	limits limits
	anyKey bool
}

const notAPlan = ". If the tier is only for addresses or items, add \"any_key: true\""

// duringUpgrade ends an error with an edit that keeps the meaning that the file had in 0.6.0.
const duringUpgrade = ". While any node or gateway still runs 0.6.0, add \"%s\", which both releases accept, and change that value to %s after the upgrade"

// checkMeters reports each plan that lacks a meter of another plan or of a key. ofKeys has the path of the
// first key with each meter.
func (b *builder) checkMeters(tiers []declaredTier, ofKeys map[string]string) {
	owners := make(map[string]string) // the first plan that has each meter, or else the first key
	maps.Copy(owners, ofKeys)
	for _, t := range slices.Backward(tiers) {
		for name := range t.limits.meters {
			if !t.anyKey {
				owners[name] = showPlan(t.name)
			}
		}
	}
	names := slices.Sorted(maps.Keys(owners))
	for _, t := range tiers {
		missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return t.limits.meters[name] != nil })
		if !t.anyKey && len(missing) > 0 {
			b.reportMeters(t.fields.Get("meters"), missing, owners[missing[0]])
		}
	}
}

// reportMeters reports that f, the field meters of a plan, lacks these meters. owner has the first of them.
func (b *builder) reportMeters(f field, missing []string, owner string) {
	line := func(value string) string {
		entries := make([]string, len(missing))
		for i, name := range missing {
			entries[i] = shown(name, "NAME") + ": " + value
		}
		if f.Given() {
			return strings.Join(entries, ", ")
		}
		return "meters: {" + strings.Join(entries, ", ") + "}"
	}
	b.Report(f, "lacks %s, which %s has, so it could be unlimited or not sold in this plan: check the spelling, or "+
		`add "%s" to sell it without a limit, "%s" to deny it with 403, or its windows`+notAPlan+duringUpgrade,
		ShowMeter(missing[0]), owner, line(unlimitedWord), line(noneWord),
		line(fmt.Sprintf("[{limit: %d, per: 1s}]", limiter.MaxLimit)), unlimitedWord)
}

// checkRuns reports each plan without concurrent, if another plan or a key has that field. firstKey is the
// path of the first such key, or "".
func (b *builder) checkRuns(tiers []declaredTier, firstKey string) {
	owner := ""
	if i := slices.IndexFunc(tiers, func(t declaredTier) bool { return !t.anyKey && t.limits.runs != nil }); i >= 0 {
		owner = showPlan(tiers[i].name)
	}
	if owner = cmp.Or(owner, firstKey); owner == "" {
		return
	}
	for _, t := range tiers {
		if !t.anyKey && t.limits.runs == nil {
			b.Report(t.fields.Get("concurrent"), "is missing although %s has it, so runs could be unlimited or not sold in this plan: "+
				`add "concurrent: unlimited" to sell them without a limit, "concurrent: none" to deny them with 403, or a number`+notAPlan+duringUpgrade,
				owner, "concurrent: 0", noneWord)
		}
	}
}

func showPlan(name string) string {
	if Showable(name) {
		return "the plan " + name
	}
	return "another plan"
}

// shown returns name, or instead if that may be a raw key.
func shown(name, instead string) string {
	if Showable(name) {
		return name
	}
	return instead
}
