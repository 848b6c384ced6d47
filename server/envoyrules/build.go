package envoyrules

import (
	"cmp"
	"fmt"
	"strings"
)

// This file builds levels and rules, whether files (files.go) or an xDS server (xds.go) describe them. What comes by xDS has no lines.

// A limit is the rate_limit of a descriptor, not yet checked.
type limit struct {
	line, unitLine       int
	requests, multiplier uint32
	limited, unlimited   bool // limited: requests is given
	unit, name           string
	replaces             []replaced
}

// A replaced is an item of the list replaces.
type replaced struct {
	name string
	line int
}

// options are what a descriptor says of its rule outside of rate_limit.
type options struct {
	shadow, quota, detailed bool
	metadata                map[string]any
}

// newLevel returns the level for a key and a value, which may be empty.
func newLevel(key, value string) *level {
	l := &level{name: key, hasValue: value != ""}
	if l.hasValue {
		l.name += "_" + value
	}
	l.wildcard = strings.Contains(l.name, "*")
	return l
}

// place adds the last of levels below parent, and makes rule, which may be nil, its rule in c. levels lead down from the domain.
// If wrong says that the descriptor has a mistake, the rule of r.old takes the place of rule. leaf says that no descriptors are
// below it. If parent has a level of that name already, place reports that and uses this level. It returns the level to which the
// caller adds the descriptors below; nil for a wrong leaf without an old rule, which it leaves out.
//
// If two definitions of a descriptor both have a limit, the old Config's rule stays. Without an old
// rule, the first definition wins.
func (r *reader) place(c *Config, parent *level, domain string, levels []*level, rule *Rule, wrong, leaf bool) *level {
	l := levels[len(levels)-1]
	if wrong {
		rule = r.old.ruleAt(domain, levels)
	}
	switch same := parent.children[l.name]; {
	case same != nil: // it gets what this descriptor adds
		r.report(l.line, fmt.Sprintf("key: %q already has a descriptor in %s, line %d: remove one of the two", hideKeys(l.name), same.file, same.line))
		if l = same; rule != nil && same.rule != nil {
			rule = cmp.Or(r.old.ruleAt(domain, levels), same.rule)
		}
	case wrong && rule == nil && leaf:
		return nil // as if it were not written, so that a wildcard or the key alone limits its requests
	default:
		parent.add(l)
	}
	c.setRule(l, rule)
	return l
}

// add adds a level below l, which must have none of that name.
func (l *level) add(child *level) {
	if l.children == nil {
		l.children = make(map[string]*level)
	}
	l.children[child.name] = child
	if child.wildcard {
		l.wildcards = append(l.wildcards, child)
	}
}

func pathOf(levels []*level) string {
	names := make([]string, len(levels))
	for i, l := range levels {
		names[i] = l.name
	}
	return strings.Join(names, ".")
}

// rule returns a new rule, never nil, with the limit f for the last of levels, which lead down from the domain. It keeps levels,
// and adds the rule to no Config. It reports mistakes to r: if r.mistakes has grown during the call, the result must not be used.
func (r *reader) rule(domain string, levels []*level, f *limit, o options) *Rule {
	rule := &Rule{
		Domain: domain, Path: pathOf(levels), levels: levels, Limit: f.requests, Unit: r.unit(f), Unlimited: f.unlimited, Name: f.name,
		Shadow: o.shadow, Quota: o.quota, Metadata: o.metadata, detailed: o.detailed,
	}
	if rule.Unit != 0 && !f.limited {
		r.warn(f.line, "requests_per_unit: is missing, so every request is denied")
	}
	for _, other := range f.replaces {
		switch other.name {
		case "":
			r.report(other.line, `replaces: each item needs the name of a rule, such as "- name: read"`)
		case rule.Name:
			r.report(other.line, "replaces: a rule cannot replace itself: name a different rule")
		default:
			rule.Replaces = append(rule.Replaces, other.name)
		}
	}
	return rule
}

// unit returns the period of f, with its multiplier. It returns 0 if f is unlimited, and after it has reported a mistake to r. It
// also warns of a period above 30 days.
func (r *reader) unit(f *limit) Unit {
	const all = "second, minute, hour, day, week, month or year"
	unit := ParseUnit(f.unit)
	switch {
	case f.unlimited && unit != 0:
		r.report(f.unitLine, "unit: cannot be combined with unlimited: remove one of the two")
	case f.unlimited:
	case f.unit == "":
		r.report(f.line, "unit: is required: "+all)
	case unit == 0:
		r.report(f.unitLine, fmt.Sprintf("unit: is %q, must be %s", hideKeys(f.unit), all))
	default:
		if unit = unit.Times(max(f.multiplier, 1)); unit.Shortened() {
			r.warn(f.unitLine, fmt.Sprintf("unit: the period is shortened to 30 days, the longest supported window, "+
				"so more than %d requests can be allowed per %v", f.requests, unit))
		}
		return unit
	}
	return 0
}

// warnUnused warns of rules that replace a name which no rule of their domain has. All rules must be in c. It adds to r.warnings,
// which the caller copies to c afterwards, and overwrites r.file.
func (r *reader) warnUnused(c *Config) {
	type name struct{ domain, name string }
	there := make(map[name]bool)
	for _, rule := range c.rules {
		there[name{rule.Domain, rule.Name}] = true
	}
	for _, rule := range c.rules {
		for _, other := range rule.Replaces {
			if !there[name{rule.Domain, other}] {
				last := rule.levels[len(rule.levels)-1]
				r.file = last.file
				r.warn(last.line, fmt.Sprintf("replaces: no rule in this domain is named %q", hideKeys(other)))
			}
		}
	}
}
