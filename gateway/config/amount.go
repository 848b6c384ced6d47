package config

import (
	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter"
)

// An amountDecoder reads a route's cost or its meters.
type amountDecoder struct {
	*decoder
	allowsZero bool
}

const amountForms = "a number, {query: NAME, count: items}, {body: NAME, count: items} or {response_header: NAME}"

// cost stores the fields cost and cost_header of the route m in r.
func (d routeDecoder) cost(m yamlfile.Mapping, r *route.Rule) {
	cost, shorthand := m.Get("cost"), m.Get("cost_header")
	amounts := amountDecoder{d.decoder, true}
	header := d.nameOrNone(shorthand)
	if cost.Given() || header != "" {
		r.Cost, r.CostFrom = amounts.amount(cost)
		r.MetersOnly = r.Cost == 0 && r.Respond == nil
	}
	switch {
	case header == "":
	case !r.CostFrom.IsFixed():
		d.Report(shorthand, "can be combined only with a number in cost: remove this field, or write cost: {response_header: NAME}")
	default:
		r.CostFrom.Header = amounts.header(shorthand)
	}
}

// meters stores a mapping such as {search: 1} in r. The names are not checked.
func (d routeDecoder) meters(f field, r *route.Rule) {
	if !d.Is(f, yaml.MappingNode, "a mapping such as {search: 1}") {
		return
	}
	names := namesIn(f)
	m, _ := d.Mapping(f, names...)
	r.Meters = map[string]uint32{}
	for _, name := range names {
		units, from := amountDecoder{decoder: d.decoder}.amount(m.Get(name))
		if r.Meters[name] = units; from.IsFixed() {
			continue
		}
		if r.MetersFrom == nil {
			r.MetersFrom = map[string]route.Measure{}
		}
		r.MetersFrom[name] = from
	}
}

// amount returns the least that a request takes or reserves, and what else that depends on.
func (d amountDecoder) amount(f field) (uint32, route.Measure) {
	if !f.Given() || f.Value.Kind != yaml.MappingNode {
		return d.units(f), route.Measure{}
	}
	places := 0
	for _, name := range namesIn(f) {
		switch name {
		case "query", "body", "response_header":
			places++
		case "header", "path":
			d.Report(f, "an amount can't come from the request's %s: use %s", name, amountForms)
			return 1, route.Measure{}
		}
	}
	before := d.Count()
	m, _ := d.Mapping(f, "query", "body", "count", "times", "response_header", "reserve")
	switch header := m.Get("response_header"); {
	case d.Count() > before:
	case places != 1:
		d.Report(f, "must have exactly one of query, body and response_header: use %s", amountForms)
	case header.Given():
		d.reject(m, "applies only to query and body, because the upstream reports the final amount: remove this field", "count", "times")
		return d.units(m.Get("reserve")), route.Measure{Header: d.header(header)}
	default:
		d.reject(m, "applies only to response_header, because items are counted before the request is forwarded: remove this field", "reserve")
		c := d.count(m)
		return c.Times, route.Measure{Counts: []route.Count{c}}
	}
	return 1, route.Measure{}
}

// units returns the number in f, or 1 if f is absent or wrong.
func (d amountDecoder) units(f field) uint32 {
	if d.allowsZero && f.Given() && f.Value.Value == "0" {
		return 0
	}
	units := uint32(1)
	d.number(f, int64(limiter.MaxCost), &units)
	return units
}

func (d amountDecoder) header(f field) (name string) {
	if d.text(f, &name) && !httptext.IsToken(name) {
		d.Report(f, "must be the name of a header, such as X-Request-Cost")
	}
	return name
}

// count reads an amount that has query or body.
func (d amountDecoder) count(m yamlfile.Mapping) route.Count {
	c, name := route.Count{Times: 1}, m.Get("query")
	if !name.Given() {
		c.InBody, name = true, m.Get("body")
	}
	if d.text(name, &c.Name) && !httpvalue.IsName(c.Name) {
		d.Report(name, "must be the name of a parameter or a top-level field, such as symbols")
	}
	var what string
	if f := m.Get("count"); !f.Given() {
		d.Report(m.Field, "count is required: add count: items")
	} else if d.text(f, &what) && what != "items" {
		d.Report(f, "must be items, is %q: for any other amount, have the upstream report it in a response_header", what)
	}
	d.number(m.Get("times"), int64(limiter.MaxCost), &c.Times)
	return c
}

// reject reports each of these fields that m has.
func (d amountDecoder) reject(m yamlfile.Mapping, text string, names ...string) {
	for _, name := range names {
		if f := m.Get(name); f.Given() {
			d.Report(f, "%s", text)
		}
	}
}
