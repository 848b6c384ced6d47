package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/gateway/route/pathmatch"
)

// A route takes each field that it omits from the most specific route that covers it and names the
// field. So an exemption such as unlimited or public never reaches further than its own pattern.

// A heritableField is a field of a route that other routes can inherit.
type heritableField struct {
	name string
	// appliesTo reports whether a route can have the field. Fields earlier in
	// heritableFields have been inherited by then.
	appliesTo func(r *route.Rule) bool
	// copy copies the field. It returns false if the value is the default, as with meters: {}.
	copy func(to, from *route.Rule) bool
}

var heritableFields = []heritableField{
	{"tiers", needsKey, func(to, from *route.Rule) bool { return copyList(&to.Tiers, from.Tiers) }},
	{"meters", isCounted, func(to, from *route.Rule) bool {
		to.Meters, to.MetersFrom = from.Meters, from.MetersFrom
		return len(to.Meters) > 0
	}},
	{"cost", isCounted, copyCost},
	{"run", canRun, func(to, from *route.Rule) bool { return copyValue(&to.Run, from.Run) }},
	{"also", isCounted, copyAlso},
	{"api", isAnyRoute, func(to, from *route.Rule) bool { return copyValue(&to.API, from.API) }},
	{"plain_usage", hasUsage, func(to, from *route.Rule) bool { return copyValue(&to.PlainUsage, from.PlainUsage) }},
	{"max_answer_reservation", hasUsage, func(to, from *route.Rule) bool {
		return copyValue(&to.MaxAnswerReservation, from.MaxAnswerReservation)
	}},
	{"errors", isForwarded, func(to, from *route.Rule) bool { return copyValue(&to.Errors, from.Errors) }},
	{"host", isForwarded, func(to, from *route.Rule) bool { return copyValue(&to.Host, from.Host) }},
}

func isAnyRoute(*route.Rule) bool    { return true }
func needsKey(r *route.Rule) bool    { return !r.Public }
func isForwarded(r *route.Rule) bool { return r.Respond == nil }
func isCounted(r *route.Rule) bool   { return isForwarded(r) && !r.Unlimited }
func canRun(r *route.Rule) bool      { return isCounted(r) && needsKey(r) }
func hasUsage(r *route.Rule) bool    { return r.Usage != "" }

func copyValue[T comparable](to *T, value T) bool {
	var zero T
	*to = value
	return value != zero
}

func copyList[T any](to *[]T, list []T) bool {
	*to = slices.Clone(list)
	return len(list) > 0
}

// copyCost leaves the cost at 1 if it would be 0 on a route without meters, where nothing would count.
func copyCost(to, from *route.Rule) bool {
	to.Cost, to.CostFrom, to.MetersOnly = from.Cost, from.CostFrom, from.MetersOnly && len(to.MeterNames()) > 0
	return to.Cost > 1 || to.MetersOnly || !to.CostFrom.IsFixed()
}

// copyAlso gives the entries the inheriting route's pattern, so that "by: [route]" counts that route
// separately. Path variables are read by position, so that pattern need not name them.
func copyAlso(to, from *route.Rule) bool {
	hasEntries := copyList(&to.Also, from.Also)
	for i := range to.Also {
		to.Also[i].Pattern = to.Pattern
	}
	return hasEntries
}

// inherit returns routes[i] with the fields that it inherits. covering has the indexes of the routes
// that cover it, with the most specific first.
func (d routeDecoder) inherit(routes []writtenRoute, i int, covering []int) route.Rule {
	child, r := &routes[i], routes[i].Rule
	source := func(field string) *writtenRoute {
		if j := slices.IndexFunc(covering, func(j int) bool { return routes[j].names(field) }); j >= 0 {
			return &routes[covering[j]]
		}
		return new(writtenRoute)
	}
	for _, f := range heritableFields {
		parent := source(f.name)
		closesOtherPaths := f.name == "tiers" && pathmatch.MatchesAll(parent.Pattern)
		if child.names(f.name) || closesOtherPaths || !f.appliesTo(&r) || !f.copy(&r, &parent.Rule) {
			continue
		}
		if r.Inherited == nil {
			r.Inherited = map[string]string{}
		}
		r.Inherited[f.name] = parent.Pattern
	}
	r.Dropped = dropped(&r, source("meters").Meters, source("also").Also)
	// Either guess could be expensive: free tokens, or tokens charged for a call that uses no model.
	if parent := source("usage"); parent.Usage != "" && !child.names("usage") && isCounted(&r) {
		d.Report(child.fields.Field, "the route %q covers this one and counts tokens, so say whether this route does too: "+
			"add usage: %s, or usage: none. A gateway that still runs 0.6.0 takes none for a meter's name. If it reads this file too, "+
			"move usage from %[1]q to a route for each of the model's paths instead", parent.Pattern, parent.Usage)
	}
	if r.MetersOnly && len(r.MeterNames()) == 0 {
		d.Report(child.fields.Get("cost"), "can be 0 only on a route with meters or usage: to count nothing, write unlimited: true instead")
	}
	return r
}

// dropped takes the meters and the also entries of the routes that cover r, and returns the names of
// the meters and tiers that r doesn't count in.
func dropped(r *route.Rule, meters map[string]uint32, entries []route.Also) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(meters)) {
		if isCounted(r) && !slices.Contains(r.MeterNames(), name) {
			names = append(names, name)
		}
	}
	for _, entry := range entries {
		if isCounted(r) && !slices.ContainsFunc(r.Also, func(a route.Also) bool { return a.Tier == entry.Tier }) {
			names = append(names, entry.Tier)
		}
	}
	return names
}

// unlistedPathProblems returns a problem if the file sells tokens, but leaves some paths without a route.
func (c validator) unlistedPathProblems() []problem {
	i := slices.IndexFunc(c.Routes, func(r route.Rule) bool { return hasUsage(&r) })
	if i < 0 || slices.ContainsFunc(route.Patterns(c.Routes), pathmatch.MatchesAll) {
		return nil
	}
	return []problem{{Field: "routes", Text: fmt.Sprintf(`a file with usage needs a route for "/", or the model's other paths would be free. `+
		"Add {pattern: /, api: %s, usage: %s} to count their tokens too, {pattern: /, tiers: [TIER]} to close them to all other tiers, "+
		"or {pattern: /} to leave them uncounted", c.Routes[i].API, c.Routes[i].Usage)}}
}

// routeField splits a problem's path, such as routes[2].tiers[0], into "2", "tiers" and "[0]".
var routeField = regexp.MustCompile(`^routes\[(\d+)\]\.?(\w*)(.*)`)

// explainInherited removes the problems that only repeat one of a covering route. If another problem
// may come from an inherited field, it adds which route that field comes from.
func (c *Config) explainInherited(found []problem) (explained []problem) {
	type place struct{ pattern, field, text string }
	reported := map[place]bool{}
	for _, p := range found {
		r, field, rest := c.routeAt(p.Field)
		reported[place{r.Pattern, field + rest, p.Text}] = true
	}
	for _, p := range found {
		r, field, rest := c.routeAt(p.Field)
		switch parent, isInherited := r.Inherited[field]; {
		case isInherited && reported[place{parent, field + rest, p.Text}]:
			continue
		case isInherited:
			p.Text += fmt.Sprintf(". This route inherits %s from %q, unless it names that field itself", field, parent)
		case field == "" && len(r.Inherited) > 0:
			p.Text += ". This route inherits " + Inheritance(r)
		}
		explained = append(explained, p)
	}
	return explained
}

// routeAt returns the route that has the field at this path, the name of the route's field and the
// rest of the path. For a path outside the routes, it returns route.Default.
func (c *Config) routeAt(path string) (r *route.Rule, field, rest string) {
	parts := routeField.FindStringSubmatch(path)
	if parts == nil {
		return route.Default, "", ""
	}
	i, _ := strconv.Atoi(parts[1])
	return &c.Routes[i], parts[2], parts[3]
}

// Inheritance says what a route inherits, as in "cost, meters from /; tiers from /admin/". It
// returns "" if that is nothing.
func Inheritance(r *route.Rule) string {
	var texts []string
	for _, parent := range slices.Compact(slices.Sorted(maps.Values(r.Inherited))) {
		fields := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Inherited)), func(name string) bool { return r.Inherited[name] != parent })
		texts = append(texts, strings.Join(fields, ", ")+" from "+parent)
	}
	return strings.Join(texts, "; ")
}
