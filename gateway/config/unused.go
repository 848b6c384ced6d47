package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
)

// UnusedLimits returns a mistake for each limit in the policy that no request through the gateway is
// checked against. Other callers of the nodes may use it, so a running gateway doesn't log these. c must be valid.
func (c *Config) UnusedLimits() (all []Mistake) {
	if c.Policy.BuiltIn() {
		return nil
	}
	a := newAudience(c)
	u := unusedLimits{Config: c, meters: map[string][]string{}}
	for _, t := range c.Policy.Tiers() {
		if routes, ok := a.routesOf(t); ok {
			u.add(t, routes)
		} else if policy.Showable(t.Name()) {
			all = append(all, Mistake{"no route uses a tier with any_key, so it limits nothing here: " +
				"name it in a route's also or as anonymous.tier", []any{"tier", t.Name()}})
		}
	}
	for _, who := range a.custom {
		u.add(who.own, c.Routes)
	}
	return append(all, u.mistakes()...)
}

// routesOf returns the routes whose requests can count in t. It returns false if no request can.
func (a *audience) routesOf(t *limiter.Tier) ([]route.Rule, bool) {
	isOrganizations := false
	for o := range a.Policy.AllOrganizations() {
		isOrganizations = isOrganizations || o.Tier.Name() == t.Name()
	}
	if isOrganizations || slices.Contains(a.plans, t) {
		return a.Routes, true
	}
	isAddresses := a.address.Name() == t.Name()
	routes := slices.DeleteFunc(slices.Clone(a.Routes), func(r route.Rule) bool {
		named := slices.ContainsFunc(r.Also, func(entry route.Also) bool { return entry.Tier == t.Name() })
		return !named && (!isAddresses || !r.Public)
	})
	return routes, isAddresses || len(routes) > 0
}

// unusedLimits collects the names of the tiers that have such limits.
type unusedLimits struct {
	*Config
	meters map[string][]string // by the meter's name
	runs   []string
}

// add notes the limits of t that none of the routes uses.
func (u *unusedLimits) add(t *limiter.Tier, routes []route.Rule) {
	for _, m := range t.Meters() {
		meter := m.MeterName()
		uses := func(r route.Rule) bool { return u.uses(&r, meter) }
		if m.ShownLimit() > 0 && meter != u.OnDenial.Meter && !slices.ContainsFunc(routes, uses) {
			u.meters[meter] = append(u.meters[meter], t.Name())
		}
	}
	if t.Concurrent() > 0 && !t.UnlimitedRuns() && !slices.ContainsFunc(routes, func(r route.Rule) bool { return r.Run }) {
		u.runs = append(u.runs, t.Name())
	}
}

// uses reports whether requests to r can take from a meter.
func (u *unusedLimits) uses(r *route.Rule, meter string) bool {
	ofModel := func(m Model) bool { return slices.Contains(m.Meters.Names(), meter) }
	return slices.Contains(r.MeterNames(), meter) || r.Usage != "" && slices.ContainsFunc(u.Models, ofModel)
}

func (u *unusedLimits) mistakes() (all []Mistake) {
	list := func(tiers []string) string {
		tiers = slices.DeleteFunc(tiers, func(name string) bool { return !policy.Showable(name) })
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(tiers))), ", ")
	}
	for _, meter := range slices.Sorted(maps.Keys(u.meters)) {
		if policy.Showable(meter) {
			all = append(all, Mistake{"no route uses a meter, so it limits nothing here: add it to the routes that it is for, " +
				"as in {pattern: /, meters: {" + meter + ": 1}}", []any{"meter", meter, "tiers", list(u.meters[meter])}})
		}
	}
	if len(u.runs) > 0 {
		all = append(all, Mistake{"no route uses concurrent, so it limits nothing here: add run: true to the routes that it is for",
			[]any{"tiers", list(u.runs)}})
	}
	return all
}
