package route

import (
	"cmp"
	"maps"
	"slices"
)

// strictest returns a route that has the rules of both a and b, for a request that an upstream may
// take for either. It returns false if no route can have both. The settings that limit nothing,
// such as Host, are those of a.
func strictest(a, b *Rule) (*Rule, bool) {
	both := *a
	both.Respond = nil
	both.Public = a.Public && b.Public
	both.Unlimited = a.Unlimited && b.Unlimited
	both.Run = a.Run || b.Run
	both.Meters = largerUnits(a.Meters, b.Meters)
	both.addAlso(b)
	ok := both.restrictTiers(b) && both.raiseCost(a, b) && both.addUsage(b)
	return &both, ok && len(both.MeterProblems()) == 0
}

func largerUnits(a, b map[string]uint32) map[string]uint32 {
	if len(a) == 0 {
		return b
	}
	larger := maps.Clone(a)
	for name, units := range b {
		larger[name] = max(larger[name], units)
	}
	return larger
}

// addAlso gives r the further limits of other that it lacks.
func (r *Rule) addAlso(other *Rule) {
	r.Also = slices.Clip(r.Also)
	for _, a := range other.Also {
		if !slices.ContainsFunc(r.Also, a.isSame) {
			r.Also = append(r.Also, a)
		}
	}
}

// restrictTiers keeps the tiers that may use other too. It returns false if there are none.
func (r *Rule) restrictTiers(other *Rule) bool {
	switch {
	case len(other.Tiers) == 0:
		return true
	case len(r.Tiers) == 0:
		r.Tiers = other.Tiers
		return true
	}
	r.Tiers = slices.DeleteFunc(slices.Clone(r.Tiers), func(tier string) bool { return !slices.Contains(other.Tiers, tier) })
	return len(r.Tiers) > 0
}

// raiseCost gives r the higher cost of a and b. It returns false if the upstream could report a cost
// for one route that undercuts the other's.
func (r *Rule) raiseCost(a, b *Rule) bool {
	r.Cost = max(a.Cost, b.Cost)
	r.MetersOnly = !r.Unlimited && (a.MetersOnly || a.Unlimited) && (b.MetersOnly || b.Unlimited)
	r.CostHeader = cmp.Or(a.CostHeader, b.CostHeader)
	agrees := func(route *Rule) bool {
		return route.CostHeader == r.CostHeader || route.CostHeader == "" && route.Cost <= 1
	}
	return agrees(a) && agrees(b)
}

// addUsage makes r count the tokens that other counts. It returns false if they use different meters.
func (r *Rule) addUsage(other *Rule) bool {
	switch {
	case other.Usage == "":
		return true
	case r.Usage == "":
		r.API, r.Usage, r.PlainUsage = other.API, other.Usage, other.PlainUsage
		r.MaxAnswerReservation = other.MaxAnswerReservation
	case r.MaxAnswerReservation == 0 || other.MaxAnswerReservation == 0:
		r.MaxAnswerReservation = 0 // no cap
	default:
		r.MaxAnswerReservation = max(r.MaxAnswerReservation, other.MaxAnswerReservation)
	}
	return r.Usage == other.Usage && r.PlainUsage == other.PlainUsage
}
