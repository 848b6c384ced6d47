package config

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/keyname"
)

// An alsoDecoder reads the field also of the route with this pattern.
type alsoDecoder struct {
	*decoder
	pattern string
}

// entries returns the entries in the list f.
func (d alsoDecoder) entries(f field) (all []route.Also) {
	items, _ := d.Items(f)
	if len(items) > route.MaxAlso {
		d.Report(f, "must have at most %d entries, has %d", route.MaxAlso, len(items))
		return nil
	}
	for _, item := range items {
		m, ok := d.Mapping(item, "tier", "by", "tiers")
		if ok && !m.Get("tier").Given() {
			d.Report(item, "tier is required: name the tier of the policy that has this limit")
		}
		if ok && !m.Get("by").Given() {
			d.Report(item, "by is required: list what gets a count of its own, such as [customer, {path: id}], or write [] for a single count")
		}
		a := route.Also{Pattern: d.pattern, By: d.parts(m.Get("by"))}
		d.text(m.Get("tier"), &a.Tier)
		a.Tiers = d.texts(m.Get("tiers"), "must list at least one tier: omit the field to limit all tiers")
		all = append(all, a)
	}
	return all
}

func (d alsoDecoder) parts(f field) (parts []route.Part) {
	items, _ := d.Items(f)
	if len(items) > route.MaxParts {
		d.Report(f, "must have at most %d entries, has %d", route.MaxParts, len(items))
		return nil
	}
	for _, item := range items {
		parts = append(parts, d.part(item))
	}
	return parts
}

func (d alsoDecoder) part(f field) route.Part {
	if kind := route.PartKind(f.Value.Value); slices.Contains([]route.PartKind{route.ByCustomer, route.ByKey, route.ByAddress, route.ByRoute}, kind) {
		return route.Part{Kind: kind}
	}
	const forms = "must be customer, key, address, route, {header: NAME}, {query: NAME}, {path: NAME} or {body: NAME}"
	if f.Value.Kind != yaml.MappingNode {
		d.Report(f, forms)
		return route.Part{}
	}
	before := d.Count()
	m, _ := d.Mapping(f, "header", "query", "path", "body", "normalize")
	p, places := route.Part{Normalize: d.Bool(m.Get("normalize"))}, 0
	for _, kind := range []route.PartKind{route.ByHeader, route.ByQuery, route.ByPath, route.ByBody} {
		if d.text(m.Get(string(kind)), &p.Name) {
			p.Kind = kind
			places++
		}
	}
	switch {
	case d.Count() > before:
	case places != 1:
		d.Report(f, forms+": give each its own entry")
	case p.Kind == route.ByHeader && !httptext.IsToken(p.Name):
		d.Report(f, "must be the name of a header, such as X-User")
	case p.Kind == route.ByQuery && !httpvalue.IsName(p.Name):
		d.Report(f, "must be the name of a query parameter, such as email")
	case p.Kind == route.ByBody && !httpvalue.IsName(p.Name):
		d.Report(f, "must be the name of a top-level field, such as email")
	case p.Kind == route.ByPath:
		p.Variable = d.variable(f, p.Name)
	}
	return p
}

// variable returns the variable of pattern that the field f names.
func (d alsoDecoder) variable(f field, name string) pathmatch.Variable {
	var names []string
	for _, v := range pathmatch.Variables(d.pattern) {
		if v.Name == name {
			return v
		}
		names = append(names, v.Name)
	}
	d.Report(f, "the pattern %q has no variable %q: add {%[2]s} to the pattern%s", d.pattern, name, orUse(names))
	return pathmatch.Variable{}
}

// alsoProblems returns the problems of r.Also, whose path in the file is at.
func (c validator) alsoProblems(at string, r *route.Rule) (found []problem) {
	switch {
	case len(r.Also) == 0:
		return nil
	case r.Unlimited:
		return []problem{{Field: at, Text: "an unlimited route is not counted: remove unlimited or also"}}
	case c.Policy.BuiltIn():
		return []problem{{Field: at, Text: "needs the tiers of the policy: " + needsPolicy}}
	}
	anonymous, err := c.AnonymousTier()
	for i, a := range r.Also {
		at := yamlfile.Index(at, i)
		found = append(found, c.alsoTierProblems(at+".tier", a.Tier)...)
		for j, name := range a.Tiers {
			found = append(found, c.unknownTier(yamlfile.Index(at+".tiers", j), name)...)
		}
		if err == nil && r.Public && a.AppliesTo(anonymous.Local) && anonymous.OnlyLocal {
			found = append(found, problem{Field: at, Text: "this limit can't apply to requests without a key, " +
				"because the policy has no tier for their addresses: set anonymous.tier, or default_tier in the policy"})
		}
	}
	return found
}

func (c validator) alsoTierProblems(at, tier string) []problem {
	if found := c.unknownTier(at, tier); found != nil {
		return found
	}
	if r, _ := c.Policy.Resolve(keyname.NewItem(tier).Key(), tier); r.Status != policy.Active {
		return []problem{{Field: at, Text: fmt.Sprintf(
			"the policy accepts only known keys, so the nodes would reject this limit's keys: add any_key: true to the tier %q in the policy", tier)}}
	}
	return nil
}
