package config

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter"
)

// This file reads and validates the fields of a route. Package route says what they mean.

// route returns the route that the mapping f describes. It reports wrong fields, and a missing pattern, as problems of d; the
// route must not be used then. It checks neither the pattern's syntax nor whether the fields fit together.
func (d *decoder) route(f field) route.Rule {
	var r route.Rule
	m, ok := d.Mapping(f, "pattern", "run", "tiers", "public", "unlimited", "cost", "cost_header", "meters", "also",
		"api", "usage", "plain_usage", "max_answer_reservation", "show", "errors", "host")
	if ok && !m.Get("pattern").Given() {
		d.Report(f, "pattern is required")
	}
	d.text(m.Get("pattern"), &r.Pattern)
	r.Run, r.Public, r.Unlimited = d.Bool(m.Get("run")), d.Bool(m.Get("public")), d.Bool(m.Get("unlimited"))
	r.Meters = d.meters(m.Get("meters"))
	r.Also = alsoDecoder{d, r.Pattern}.entries(m.Get("also"))
	d.text(m.Get("api"), (*string)(&r.API))
	d.text(m.Get("usage"), &r.Usage)
	d.text(m.Get("plain_usage"), &r.PlainUsage)
	d.number(m.Get("max_answer_reservation"), int64(limiter.MaxCost), &r.MaxAnswerReservation)
	var show string
	if f := m.Get("show"); d.text(f, &show) && show != "usage" {
		d.Report(f, "must be usage, is %q", show)
	}
	r.ShowUsage = show != ""
	r.PassErrors, r.KeepHost = d.choice(m.Get("errors"), "replace", "pass"), d.choice(m.Get("host"), "upstream", "keep")
	r.ReplaceErrors = m.Get("errors").Given() && !r.PassErrors
	if cost := m.Get("cost"); cost.Given() && cost.Value.Value == "0" && len(r.MeterNames()) > 0 {
		r.MetersOnly = true
	} else {
		d.number(cost, int64(limiter.MaxCost), &r.Cost)
	}
	d.text(m.Get("cost_header"), &r.CostHeader)
	r.Tiers = d.texts(m.Get("tiers"), "must list at least one tier: omit the field to allow all tiers")
	return r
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
		found = append(found, showProblems(at, &r)...)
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
		if r.CostHeader != "" && !httptext.IsToken(r.CostHeader) {
			report(at+".cost_header", "must be the name of a header, such as X-Request-Cost")
		}
		if r.Unlimited && (r.Cost > 0 || r.CostHeader != "") {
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
	_, bad := route.NewTable(c.Routes)
	return append(found, within("routes", bad)...)
}

// showProblems returns the problems of a route with ShowUsage. at is its path in the file.
func showProblems(at string, r *route.Rule) []problem {
	switch fields := strings.Fields(r.Pattern); {
	case !r.ShowUsage:
	case len(fields) > 0 && fields[0] != http.MethodGet:
		return []problem{{Field: at + ".pattern", Text: "must start with GET on a route with show, such as GET /v1/usage"}}
	case r.Public:
		return []problem{{Field: at + ".public", Text: "a route with show cannot be public, because it shows the usage of an API key: remove public"}}
	case r.Run || r.Unlimited || r.Cost > 0 || r.CostHeader != "" || len(r.MeterNames()) > 0 || len(r.Also) > 0 || r.PassErrors || r.KeepHost:
		return []problem{{Field: at + ".show", Text: "the gateway serves this route itself and does not count it: " +
			"remove all fields except pattern, api and tiers"}}
	}
	return nil
}

// within returns the problems of the field at.
func within(at string, problems []route.Problem) (found []problem) {
	for _, p := range problems {
		found = append(found, problem{Field: at + p.Field, Text: p.Text})
	}
	return found
}
