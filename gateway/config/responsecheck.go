package config

import "github.com/overten/sluice/gateway/route"

// respondProblems returns the problems of a route with Respond. at is its path in the file.
func (c validator) respondProblems(at string, r *route.Rule) []problem {
	switch {
	case r.Respond == nil:
		return nil
	case r.Public:
		return []problem{{Field: at + ".public", Text: "a route with respond or show cannot be public, because it shows the usage of an API key: remove public"}}
	case r.Run || r.Unlimited || r.Price(false).Estimated || len(r.MeterNames()) > 0 || len(r.Also) > 0 || r.Errors == route.PassErrors || r.Host == route.KeepHost:
		return []problem{{Field: at, Text: "the gateway serves a route with respond or show itself: " +
			"remove all other fields except pattern, api, tiers and a cost that is a number"}}
	}
	return nil
}

func (c validator) responseProblems() []problem { return nil }
func (c advisor) responseMistakes() []Mistake   { return nil }
