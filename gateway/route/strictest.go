package route

import (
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
	both.addAlso(b)
	ok := both.restrictTiers(b) && both.raiseCost(a, b) && both.raiseMeters(b) && both.addUsage(b)
	return &both, ok && len(both.MeterProblems()) == 0
}

// raiseMeters gives r the larger of its own amount and that of other, for each meter. It returns false
// if two amounts can't be combined.
func (r *Rule) raiseMeters(other *Rule) bool {
	if len(other.Meters) == 0 {
		return true
	}
	meters, measures := map[string]uint32{}, map[string]Measure{}
	maps.Copy(meters, r.Meters)
	maps.Copy(measures, r.MetersFrom)
	for name, units := range other.Meters {
		both, ok := larger(amount{meters[name], measures[name]}, amount{units, other.MetersFrom[name]})
		if !ok {
			return false
		}
		if meters[name] = both.units; !both.from.IsFixed() {
			measures[name] = both.from
		}
	}
	if r.Meters = meters; len(measures) > 0 {
		r.MetersFrom = measures
	}
	return true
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

// raiseCost gives r the higher cost of a and b. It returns false if the two can't be combined.
func (r *Rule) raiseCost(a, b *Rule) bool {
	cost, ok := larger(amount{a.Cost, a.CostFrom}, amount{b.Cost, b.CostFrom})
	r.Cost, r.CostFrom = cost.units, cost.from
	r.MetersOnly = !r.Unlimited && (a.MetersOnly || a.Unlimited) && (b.MetersOnly || b.Unlimited)
	return ok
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
