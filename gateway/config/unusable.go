package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
)

// A route that nobody can use makes sluice gateway check fail. A gateway only warns about it, because its
// other routes work, and a changed policy or an upgrade must not stop them.

// Unusable returns a mistake for each route, entry of also and model that nobody can use, and for
// each name in a template that the policy or the routes lack. c must be valid.
func (c *Config) Unusable() (all []Mistake) {
	for _, p := range c.unusable() {
		all = append(all, Mistake{"a part of the configuration denies all its requests", []any{"field", p.Field, "problem", p.Text}})
	}
	for _, p := range c.staleTemplates() {
		all = append(all, Mistake{"a response template doesn't fit the policy or the routes", []any{"field", p.Field, "problem", p.Text}})
	}
	return all
}

// unusable returns the problems behind Unusable, without their lines.
func (c *Config) unusable() []problem {
	if c.Policy.BuiltIn() {
		return nil
	}
	a := newAudience(c)
	found := a.lockoutObstacles()
	if len(found) == 0 { // otherwise that may be the cause on every route
		for i := range c.Routes {
			found = append(found, a.routeObstacles(yamlfile.Index("routes", i), &c.Routes[i])...)
		}
		found = append(c.explainInherited(found), a.modelObstacles()...)
	}
	validator{c}.redact(found)
	return found
}

// lockoutObstacles reports the tiers that have none for the meter of on_denial, which every request names.
func (a *audience) lockoutObstacles() (found []problem) {
	meter := a.OnDenial.Meter
	for _, t := range a.Policy.Tiers() {
		if t.Excludes(meter) {
			found = append(found, problem{Field: yamlfile.Join("on_denial", meter), Text: fmt.Sprintf(
				`the tier %s has none for this meter, so all its requests get 403: to never lock it out, write "%s: unlimited" in the policy`,
				t.Name(), meter)})
		}
	}
	return found
}

// routeObstacles returns the problems of r, whose path in the file is at.
func (a *audience) routeObstacles(at string, r *route.Rule) (found []problem) {
	found = a.unknownMeters(at, r)
	for i := range r.Also {
		if all := a.itemObstacles(r, i); len(all) > 0 {
			found = append(found, problem{Field: yamlfile.Index(at+".also", i), Text: fmt.Sprintf(
				"no request can fit this limit, because %v: %s", all[0], all[0].fix())})
		}
	}
	if len(found) > 0 {
		return found
	}
	return a.withoutAccess(at, "route", r)
}

// unknownMeters returns a problem for each meter of r that the nodes can't have.
func (a *audience) unknownMeters(at string, r *route.Rule) (found []problem) {
	for _, name := range r.MeterNames() {
		found = append(found, validator{a.Config}.unknownMeter(at, name)...)
	}
	return found
}

// modelObstacles returns a problem for each model that nobody can use.
func (a *audience) modelObstacles() (found []problem) {
	for _, m := range a.Models {
		needs := route.Rule{Tiers: m.Tiers, Meters: map[string]uint32{}}
		for _, name := range m.Meters.Names() {
			needs.Meters[name] = 1
		}
		needs.Public = len(m.Tiers) == 0 || slices.Contains(m.Tiers, a.address.Name())
		found = append(found, a.withoutAccess(yamlfile.Join("models", m.Name), "model", &needs)...)
	}
	return found
}

// withoutAccess returns a problem for the field at if nobody can use r. what is the name for r.
func (a *audience) withoutAccess(at, what string, r *route.Rule) []problem {
	if access := a.accessTo(r); !access.IsEmpty() {
		return nil
	}
	var first []obstacle
	for _, t := range a.tiersFor(r) {
		first = append(first, a.obstacles(r, customer{own: t})[0])
	}
	if len(first) == 0 && len(r.Tiers) == 0 {
		return []problem{{Field: at, Text: fmt.Sprintf(
			"nobody can use this %s, because all tiers have any_key and no key has one of them: add a plan to the policy", what)}}
	}
	if len(first) == 0 {
		return []problem{{Field: at + ".tiers", Text: fmt.Sprintf(
			"nobody can use this %s, because no key has one of these tiers, and a tier with any_key is not a plan: "+
				"list a plan%s", what, orUse(namesOf(a.plans)))}}
	}
	return []problem{{Field: at, Text: fmt.Sprintf("nobody can use this %s, because %s: %s", what, causes(first), first[0].fix())}}
}

// tiersFor returns the plans that may use r, and the tier of addresses if they may.
func (a *audience) tiersFor(r *route.Rule) []*limiter.Tier {
	tiers := slices.Clone(a.plans)
	if r.Public && !slices.Contains(tiers, a.address) {
		tiers = append(tiers, a.address)
	}
	return slices.DeleteFunc(tiers, func(t *limiter.Tier) bool { return !r.IsFor(t) })
}

func namesOf(tiers []*limiter.Tier) (names []string) {
	for _, t := range tiers {
		names = append(names, t.Name())
	}
	return names
}

// causes lists the first few obstacles.
func causes(all []obstacle) string {
	const most = 3
	var texts []string
	for _, o := range all[:min(most, len(all))] {
		texts = append(texts, o.String())
	}
	if len(all) > most {
		texts = append(texts, fmt.Sprintf("%d more tiers can't either", len(all)-most))
	}
	return strings.Join(texts, ", and ")
}

// fix says how to remove the obstacle.
func (o obstacle) fix() string {
	switch {
	case o.limit == runsLimit:
		return "set concurrent to a number or unlimited in the policy, or remove run from the route"
	case o.limit == modelsLimit:
		return "add the tier to a model's tiers, and give it the meters that the model counts in"
	case o.has == 0:
		return "give that meter windows or unlimited in the policy, or stop using it here"
	}
	return "raise that limit in the policy, or take fewer units"
}

// costMistakes returns a mistake if the requests of some keys or addresses to a route always get 422, while
// others can use it. It ignores plans that no key has.
func (a *audience) costMistakes(r *route.Rule) []Mistake {
	if access := a.accessTo(r); access.IsEmpty() || a.Policy.BuiltIn() {
		return nil
	}
	var tooSmall []obstacle
	for _, t := range a.tiersFor(r) {
		all := a.obstacles(r, customer{own: t})
		isUsed := slices.Contains(a.keyTiers, t) || r.Public && t == a.address
		if isUsed && len(all) > 0 && !slices.ContainsFunc(all, func(o obstacle) bool { return o.has == 0 || o.also > 0 }) {
			tooSmall = append(tooSmall, all[0])
		}
	}
	if len(tooSmall) == 0 {
		return nil
	}
	return []Mistake{{"a route costs more than a tier's smallest limit, so that tier's requests to the route always get 422: " +
		"lower the cost, raise the limit, or restrict the route with tiers", []any{"pattern", r.Pattern, "because", causes(tooSmall)}}}
}

// publicMistakes returns a mistake if a public route denies all requests without a key for a meter that it
// has only inherited.
func (a *audience) publicMistakes(r *route.Rule) []Mistake {
	parent, inherits := r.Inherited["meters"]
	i := slices.IndexFunc(r.MeterNames(), a.address.Excludes)
	if !r.Public || !inherits || i < 0 {
		return nil
	}
	return []Mistake{{"a public route inherits a meter for which the tier of addresses has none, so requests without a key get 403: " +
		"add meters: {} to the route", []any{"pattern", r.Pattern, "meter", r.MeterNames()[i], "from", parent}}}
}
