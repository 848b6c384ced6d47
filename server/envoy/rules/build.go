package rules

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/textfile"
)

// Parse returns what the files say. A domain may be in several files only if mergeDomains is set: then it has the descriptors of all
// of them.
//
// If the files have mistakes, the error is an [*Error] with all of them, and the Config has the rules that are right. It is nil if
// there are none.
func Parse(files []File, mergeDomains bool) (*Config, error) {
	return parseAfter(nil, files, mergeDomains)
}

// parseAfter is Parse for files that replace the Config old, which may be nil: see [Reload].
func parseAfter(old *Config, files []File, mergeDomains bool) (*Config, error) {
	c := &Config{domains: make(map[string]*level)}
	r := reader{old: old, unclear: make(map[string]bool)}
	for _, f := range files {
		r.file = f.Path
		if kind, line := textfile.Kind(f.Text); kind != "" && kind != textfile.RateLimit {
			r.report(line, "this seems to be "+kind+": the files of --envoy-config have domain and descriptors")
		} else if root := r.document(f.Text); root != nil {
			r.domain(c, root, mergeDomains)
			continue
		}
		r.unclear[r.file] = true
	}
	c.keepMissing(old, r.unclear)
	r.warnUnused(c)
	c.warnings, c.partial = r.warnings, r.mistakes > 0
	c.computeFingerprint()
	switch {
	case !c.partial:
		return c, nil
	case len(c.rules) == 0 || r.values > maxValues: // what follows too many values was not read
		return nil, &r.wrong
	}
	return c, &r.wrong
}

// domain reads a file, whose top value is root, into c.
func (r *reader) domain(c *Config, root *yaml.Node, merge bool) {
	if root = r.resolve(root); root.Kind != yaml.MappingNode {
		r.report(root.Line, "the file must be a mapping with the fields domain and descriptors")
		r.unclear[r.file] = true
		return
	}
	before := r.mistakes
	r.check(root, "descriptors")
	d := r.descriptor(root, "domain", "descriptors")
	if d.domain == "" {
		r.report(root.Line, "domain: is required")
	}
	if r.mistakes > before {
		r.unclear[r.file] = true
	}
	if d.domain == "" {
		return
	}
	l := c.domains[d.domain]
	switch {
	case l == nil:
		l = &level{name: d.domain, file: r.file, line: d.line}
		c.domains[d.domain] = l
	case !merge: // the rules of both files count all the same
		r.report(d.line, fmt.Sprintf("domain: %q is also in %s, line %d: put its descriptors into one file, or set envoy.merge_domains in the policy", hideKeys(d.domain), l.file, l.line))
	}
	if isEmpty(d.descriptors) {
		r.warn(d.line, fmt.Sprintf("domain: %q has no descriptors, so its requests are not limited", hideKeys(d.domain)))
	}
	r.children(c, l, d.domain, nil, d.descriptors)
}

// isEmpty reports whether a list is absent, or has nothing in it.
func isEmpty(list *yaml.Node) bool { return list == nil || len(list.Content) == 0 }

// children reads the list of descriptors below l. above are the levels down to l, without that of the domain.
func (r *reader) children(c *Config, l *level, domain string, above []*level, list *yaml.Node) {
	if list == nil {
		return
	}
	for _, item := range list.Content {
		item = r.resolve(item)
		before := r.mistakes
		child, d := r.level(item)
		if r.mistakes > before {
			r.unclear[r.file] = true
		}
		if child == nil {
			continue
		}
		levels := append(slices.Clone(above), child)
		var rule *Rule
		if d.limit != nil {
			r.check(d.limit)
			rule = r.rule(d)
			rule.Domain, rule.Path, rule.levels = domain, pathOf(levels), levels
		}
		wrong := r.mistakes > before
		if wrong {
			rule = r.old.ruleAt(domain, levels)
		}
		switch same := l.children[child.name]; {
		case same != nil: // it gets what this descriptor adds
			r.report(item.Line, fmt.Sprintf("key: %q has its descriptor already, in %s, line %d: remove one of them", hideKeys(child.name), same.file, same.line))
			if child = same; rule != nil && same.rule != nil {
				rule = cmp.Or(r.old.ruleAt(domain, levels), same.rule)
			}
		case wrong && rule == nil && isEmpty(d.descriptors):
			continue // as if it were not written, so that a wildcard or the key alone limits its requests
		default:
			l.add(child)
		}
		c.setRule(child, rule)
		r.children(c, child, domain, levels, d.descriptors)
	}
}

// level reads an item of a list of descriptors, but not what its rate_limit and its descriptors contain. The level is nil if a mistake
// leaves open which requests the item is for.
func (r *reader) level(item *yaml.Node) (*level, *descriptor) {
	if item.Kind != yaml.MappingNode {
		r.report(item.Line, "descriptors: each item must be a mapping, as \"- key: user\"")
		return nil, nil
	}
	before := r.mistakes
	r.check(item, "descriptors", "rate_limit")
	d := r.descriptor(item, "key", "value", "rate_limit", "descriptors", "shadow_mode", "quota_mode",
		"detailed_metric", "value_to_metric", "share_threshold", "metadata")
	if d.key == "" {
		r.report(item.Line, "key: is required")
		return nil, nil
	}
	if d.value == "" && r.mistakes > before && slices.ContainsFunc(r.fields(item), mayBeValue) {
		return nil, nil // or limits for one value would count for all
	}
	l := &level{name: d.key, hasValue: d.value != "", shared: d.shared, valueToMetric: d.valueToMetric, file: r.file, line: item.Line}
	if l.hasValue {
		l.name += "_" + d.value
	}
	if d.shared && !strings.Contains(l.name, "*") {
		r.report(item.Line, "share_threshold: needs a value with a *, as there is nothing to share otherwise")
		l.shared = false
	}
	if d.limit == nil && isEmpty(d.descriptors) && r.mistakes == before {
		r.warn(item.Line, hideKeys(l.name)+": has no rate_limit, so its requests are not limited. If that is meant, write rate_limit: {unlimited: true}")
	}
	return l, d
}

// mayBeValue reports whether f is the field value, or an unknown field that begins as value does.
func mayBeValue(f field) bool {
	return f.name == "value" || !slices.Contains(names, f.name) && strings.HasPrefix(strings.ToLower(f.name), "v")
}

// add adds a level below l, which must have none of that name.
func (l *level) add(child *level) {
	if l.children == nil {
		l.children = make(map[string]*level)
	}
	l.children[child.name] = child
	if strings.Contains(child.name, "*") {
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

// rule returns the rule of the descriptor d, which has a limit. After a problem the result must not be used.
func (r *reader) rule(d *descriptor) *Rule {
	f := r.descriptor(d.limit, "unit", "unit_multiplier", "requests_per_unit", "unlimited", "name", "replaces")
	rule := &Rule{
		Limit: f.limitOf, Unit: r.unit(f, d.limit.Line), Unlimited: f.unlimited, Name: f.name,
		Shadow: d.shadow, Quota: d.quota, Metadata: d.metadata, detailed: d.detailed,
	}
	if rule.Unit != 0 && !f.limited {
		r.warn(d.limit.Line, "requests_per_unit: is not given, so every request is refused")
	}
	if f.replaces == nil {
		return rule
	}
	for _, item := range f.replaces.Content {
		if item = r.resolve(item); item.Kind != yaml.MappingNode {
			continue
		}
		switch other := r.descriptor(item, "name").name; other {
		case "":
			r.report(item.Line, "replaces: each item needs the name of a rule, as \"- name: read\"")
		case rule.Name:
			r.report(item.Line, "replaces: a rule cannot replace itself: name another")
		default:
			rule.Replaces = append(rule.Replaces, other)
		}
	}
	return rule
}

// unit returns the period of the rate_limit f, which begins at line. It is 0 for an unlimited one, and after a problem.
func (r *reader) unit(f *descriptor, line int) Unit {
	const all = "second, minute, hour, day, week, month or year"
	unit := ParseUnit(f.unit)
	switch {
	case f.unlimited && unit != 0:
		r.report(f.unitLine, "unit: must not be given with unlimited: remove one of them")
	case f.unlimited:
	case f.unit == "":
		r.report(line, "unit: is required: "+all)
	case unit == 0:
		r.report(f.unitLine, fmt.Sprintf("unit: is %q, must be %s", hideKeys(f.unit), all))
	default:
		if unit = unit.Times(max(f.multiplier, 1)); unit.Shortened() {
			r.warn(f.unitLine, fmt.Sprintf("unit: the limit counts in 30 days, the longest window, so more than %d can pass per %v", f.limitOf, unit))
		}
		return unit
	}
	return 0
}

// warnUnused warns of rules that replace a name which no rule of their domain has.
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
				r.warn(last.line, fmt.Sprintf("replaces: no rule of the domain has the name %q", hideKeys(other)))
			}
		}
	}
}
