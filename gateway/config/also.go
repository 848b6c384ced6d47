package config

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

const (
	// MaxAlso leaves room in one call for an API key and its organization.
	MaxAlso  = limiter.MaxTogether - 2
	maxParts = 8
)

// An Also is a further limit of a route. Requests that agree in all parts of By share one count, also
// on other routes that have the same Tier and By.
type Also struct {
	Tier  string
	By    []Part   // empty: all requests share one count
	Tiers []string // of the callers to which the limit applies; empty: all

	Pattern string // of the route that has the entry; a respelled path can get the entries of several
}

// A Part is something about a request by which an Also tells its counts apart.
type Part struct {
	Kind PartKind
	Name string // of the header, the query parameter or the path variable
	// Normalize makes values the same that differ only in case, or in the leading zeros of a number.
	Normalize bool
	Variable  pathmatch.Variable // of a ByPath
}

// A PartKind is the word by which the file names a Part.
type PartKind string

// The kinds of parts. The last three have a Name.
const (
	ByCustomer PartKind = "customer" // the organization if there is one, otherwise as ByKey
	ByKey      PartKind = "key"      // the API key, or the address of a request without one
	ByAddress  PartKind = "address"
	ByRoute    PartKind = "route"
	ByHeader   PartKind = "header"
	ByQuery    PartKind = "query"
	ByPath     PartKind = "path"
)

// String returns the part as the file has it.
func (p Part) String() string {
	if p.Name == "" {
		return string(p.Kind)
	}
	return fmt.Sprintf("{%s: %s}", p.Kind, p.Name)
}

// AppliesTo reports whether the limit applies to a caller with this tier, which may be nil.
func (a *Also) AppliesTo(tier *limiter.Tier) bool {
	return len(a.Tiers) == 0 || tier != nil && slices.Contains(a.Tiers, tier.Name())
}

// ReadsAddress reports whether the client's address is one of the parts.
func (a *Also) ReadsAddress() bool {
	return slices.ContainsFunc(a.By, func(p Part) bool { return p.Kind == ByAddress })
}

// CountsAddresses reports whether this is a limit for each address, on all its routes or on each.
func (a *Also) CountsAddresses() bool {
	return a.ReadsAddress() && !slices.ContainsFunc(a.By, func(p Part) bool { return p.Kind != ByAddress && p.Kind != ByRoute })
}

// readsPath reports whether one of the route's further limits depends on a path variable.
func (r *Route) readsPath() bool {
	return slices.ContainsFunc(r.Also, func(a Also) bool {
		return slices.ContainsFunc(a.By, func(p Part) bool { return p.Kind == ByPath })
	})
}

// also returns the entries in the list f, of the route with this pattern.
func (d *decoder) also(f field, pattern string) (all []Also) {
	items, _ := d.Items(f)
	if len(items) > MaxAlso {
		d.Report(f, "must have at most %d entries, has %d", MaxAlso, len(items))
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
		a := Also{Pattern: pattern, By: d.parts(m.Get("by"), pattern)}
		d.text(m.Get("tier"), &a.Tier)
		a.Tiers = d.texts(m.Get("tiers"), "must list at least one tier: omit the field to limit all tiers")
		all = append(all, a)
	}
	return all
}

func (d *decoder) parts(f field, pattern string) (parts []Part) {
	items, _ := d.Items(f)
	if len(items) > maxParts {
		d.Report(f, "must have at most %d entries, has %d", maxParts, len(items))
		return nil
	}
	for _, item := range items {
		parts = append(parts, d.part(item, pattern))
	}
	return parts
}

func (d *decoder) part(f field, pattern string) Part {
	if kind := PartKind(f.Value.Value); slices.Contains([]PartKind{ByCustomer, ByKey, ByAddress, ByRoute}, kind) {
		return Part{Kind: kind}
	}
	const forms = "must be customer, key, address, route, {header: NAME}, {query: NAME} or {path: NAME}"
	if f.Value.Kind != yaml.MappingNode {
		d.Report(f, forms)
		return Part{}
	}
	before := d.Count()
	m, _ := d.Mapping(f, "header", "query", "path", "normalize")
	p, places := Part{Normalize: d.Bool(m.Get("normalize"))}, 0
	for _, kind := range []PartKind{ByHeader, ByQuery, ByPath} {
		if d.text(m.Get(string(kind)), &p.Name) {
			p.Kind = kind
			places++
		}
	}
	switch {
	case d.Count() > before:
	case places != 1:
		d.Report(f, forms+": give each its own entry")
	case p.Kind == ByHeader && !httptext.IsToken(p.Name):
		d.Report(f, "must be the name of a header, such as X-User")
	case p.Kind == ByQuery && !httptext.IsParameterName(p.Name):
		d.Report(f, "must be the name of a query parameter, such as email")
	case p.Kind == ByPath:
		p.Variable = d.variable(f, pattern, p.Name)
	}
	return p
}

// variable returns the variable of pattern that the field f names.
func (d *decoder) variable(f field, pattern, name string) pathmatch.Variable {
	var names []string
	for _, v := range pathmatch.Variables(pattern) {
		if v.Name == name {
			return v
		}
		names = append(names, v.Name)
	}
	d.Report(f, "the pattern %q has no variable %q: add {%[2]s} to the pattern%s", pattern, name, orUse(names))
	return pathmatch.Variable{}
}

// alsoProblems returns the problems of r.Also, whose path in the file is at.
func (c *Config) alsoProblems(at string, r *Route) (found []problem) {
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
		if err == nil && r.Public && a.AppliesTo(anonymous.Local) && !c.NodesCountAddresses() {
			found = append(found, problem{Field: at, Text: "this limit can't apply to requests without a key, " +
				"because the nodes don't count their addresses: set anonymous.tier to a tier that has any_key: true"})
		}
	}
	return found
}

func (c *Config) alsoTierProblems(at, tier string) []problem {
	if found := c.unknownTier(at, tier); found != nil {
		return found
	}
	if r, _ := c.Policy.Resolve(keyname.NewItem(tier).Key(), tier); r.Status != policy.Active {
		return []problem{{Field: at, Text: fmt.Sprintf(
			"the policy accepts only known keys, so the nodes would reject this limit's keys: add any_key: true to the tier %q in the policy", tier)}}
	}
	return nil
}

// alsoMistakes returns a mistake for each entry of r.Also that no request can fit. c must be valid.
func (c *Config) alsoMistakes(r *Route) (all []Mistake) {
	for _, a := range r.Also {
		t, _ := c.Policy.Tier(a.Tier)
		var exceeded []string
		if t.Limit() < r.Cost {
			exceeded = append(exceeded, "windows")
		}
		for _, name := range r.meterNames() {
			if m := t.Meter(name); m != nil && m.Limit() < r.Meters[name] {
				exceeded = append(exceeded, name)
			}
		}
		if len(exceeded) > 0 && !t.Shadow() {
			all = append(all, Mistake{"a route uses more units than the tier of an entry in also allows, so its requests always get 422: " +
				"use fewer units, or raise the limit", []any{"pattern", r.Pattern, "tier", a.Tier, "exceeds", strings.Join(exceeded, ", ")}})
		}
	}
	return all
}
