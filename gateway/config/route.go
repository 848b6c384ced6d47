package config

import (
	"fmt"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/limiter"
)

// This file reads and validates the fields of a route. Package route says what they mean.

// A routeDecoder reads the field routes.
type routeDecoder struct{ *decoder }

// routes returns the routes in the list f, with the fields that they inherit.
func (d routeDecoder) routes(f field) []route.Rule {
	items, _ := d.Items(f)
	before := d.Count()
	var written []writtenRoute
	for _, item := range items {
		written = append(written, d.route(item))
	}
	var routes []route.Rule
	for _, w := range written {
		routes = append(routes, w.Rule)
	}
	if d.Count() > before || len(routes) > maxRoutes { // the file is rejected
		return routes
	}
	for i, parents := range pathmatch.Covering(route.Patterns(routes)) {
		routes[i] = d.inherit(written, i, parents)
	}
	return routes
}

// A writtenRoute is a route as the file has it, without inherited fields.
type writtenRoute struct {
	route.Rule
	fields yamlfile.Mapping
}

// names reports whether the route has a field, or its shorthand.
func (w *writtenRoute) names(field string) bool {
	return w.fields.Get(field).Given() || field == "cost" && w.names("cost_header")
}

// route returns the route that the mapping f describes. It reports wrong fields, and a missing pattern, as problems of d; the
// route must not be used then. It checks neither the pattern's syntax nor whether the fields fit together.
func (d routeDecoder) route(f field) writtenRoute {
	var r route.Rule
	m, ok := d.Mapping(f, "pattern", "run", "tiers", "public", "unlimited", "cost", "cost_header", "meters", "also",
		"api", "usage", "plain_usage", "max_answer_reservation", "respond", "show", "errors", "host")
	if ok && !m.Get("pattern").Given() {
		d.Report(f, "pattern is required")
	}
	d.text(m.Get("pattern"), &r.Pattern)
	r.Run, r.Public, r.Unlimited = d.Bool(m.Get("run")), d.Bool(m.Get("public")), d.Bool(m.Get("unlimited"))
	d.meters(m.Get("meters"), &r)
	r.Also = alsoDecoder{d.decoder, r.Pattern}.entries(m.Get("also"))
	r.API = modelapi.API(d.nameOrNone(m.Get("api")))
	r.Usage, r.PlainUsage = d.nameOrNone(m.Get("usage")), d.nameOrNone(m.Get("plain_usage"))
	d.number(m.Get("max_answer_reservation"), int64(limiter.MaxCost), &r.MaxAnswerReservation)
	r.Respond = responseDecoder(d).respond(m)
	r.Errors, r.Host = d.errors(m.Get("errors")), d.host(m.Get("host"))
	d.cost(m, &r)
	r.Tiers = d.routeTiers(m.Get("tiers"))
	return writtenRoute{r, m}
}

// nameOrNone returns the text in f, or "" if f is absent or the word none.
func (d routeDecoder) nameOrNone(f field) (name string) {
	if d.text(f, &name); name == "none" {
		return ""
	}
	return name
}

// routeTiers returns the tiers in the list f, or nil if f is absent or the word any.
func (d routeDecoder) routeTiers(f field) []string {
	if !f.Given() || f.Value.Value == "any" || !d.Is(f, yaml.SequenceNode, "a list such as [pro], or any") {
		return nil
	}
	return d.texts(f, "must list at least one tier: to allow all tiers, write tiers: any")
}

// routeProblems returns the problems of c.Routes, also of their patterns and meters, or nil. They have no Line, and may quote an
// API key. c.Policy must not be nil.
func (c validator) routeProblems() []problem {
	var found []problem
	report := func(field, format string, args ...any) {
		found = append(found, problem{Field: field, Text: fmt.Sprintf(format, args...)})
	}
	if len(c.Routes) > maxRoutes {
		report("routes", "must have at most %d entries, has %d", maxRoutes, len(c.Routes))
		return found
	}
	for i, r := range c.Routes {
		at := yamlfile.Index("routes", i)
		found = append(found, within(at, r.MeterProblems())...)
		found = append(found, c.respondProblems(at, &r)...)
		found = append(found, c.alsoProblems(at+".also", &r)...)
		found = append(found, c.addedMeterProblems(at, &r)...)
		if r.Unlimited && r.Run {
			report(at+".unlimited", "a route with run cannot be unlimited, because the nodes enforce the concurrency limit")
		}
		if r.Cost > uint32(limiter.MaxCost) {
			report(at+".cost", "must be from 1 to %d, is %d", limiter.MaxCost, r.Cost)
		}
		if r.MaxAnswerReservation > uint32(limiter.MaxCost) {
			report(at+".max_answer_reservation", "must be from 1 to %d, is %d", limiter.MaxCost, r.MaxAnswerReservation)
		}
		if r.MaxAnswerReservation > 0 && r.Usage == "" {
			report(at+".max_answer_reservation", "has no effect without usage, because it caps the tokens that usage reserves: "+
				"add usage to this route, or remove this field")
		}
		if r.Unlimited && (r.Cost > 0 || !r.CostFrom.IsFixed()) {
			report(at+".unlimited", "an unlimited route is not counted, so it cannot have cost or cost_header")
		}
		switch {
		case r.Public && r.Run:
			report(at+".public", "a route with run cannot be public, because a run needs an API key")
		case r.Public && len(r.Tiers) > 0:
			report(at+".public", "a route with tiers cannot be public, because the tier comes from the API key")
		}
		if r.PlainUsage != "" && len(c.Models) == 0 {
			report(at+".plain_usage", "would count the same tokens as usage, because no model has weights: add models, or remove this field")
		}
		found = append(found, c.tierProblems(at+".tiers", "route", r.Tiers)...)
	}
	_, bad := c.Table()
	return append(c.explainInherited(found), within("routes", bad)...)
}

// within returns the problems of the field at.
func within(at string, problems []route.Problem) (found []problem) {
	for _, p := range problems {
		found = append(found, problem{Field: at + p.Field, Text: p.Text})
	}
	return found
}
