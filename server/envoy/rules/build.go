package rules

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/textfile"
)

// Parse returns what the files say, or an [*Error]. A domain may be in several files only if mergeDomains is set: then it has the
// descriptors of all of them.
func Parse(files []File, mergeDomains bool) (*Config, error) {
	c := &Config{domains: make(map[string]*level)}
	var r reader
	for _, f := range files {
		r.file = f.Path
		if kind, line := textfile.Kind(f.Text); kind != "" && kind != textfile.RateLimit {
			r.report(line, "this seems to be "+kind+": the files of --envoy-config have domain and descriptors")
		} else if root := r.document(f.Text); root != nil {
			r.domain(c, root, mergeDomains)
		}
	}
	r.warnUnused(c)
	if len(r.wrong.Problems) > 0 {
		return nil, &r.wrong
	}
	c.warnings = r.warnings
	c.computeFingerprint()
	return c, nil
}

// domain reads a file, whose top value is root, into c.
func (r *reader) domain(c *Config, root *yaml.Node, merge bool) {
	if root = r.resolve(root); root.Kind != yaml.MappingNode {
		r.report(root.Line, "the file must be a mapping with the fields domain and descriptors")
		return
	}
	r.check(root)
	d := r.descriptor(root, "domain", "descriptors")
	if d.domain == "" {
		r.report(root.Line, "domain: is required")
		return
	}
	l := c.domains[d.domain]
	if l != nil && !merge {
		r.report(d.line, fmt.Sprintf("domain: %q is also in %s, line %d: put its descriptors into one file, or set envoy.merge_domains in the policy", d.domain, l.file, l.line))
		return
	}
	if l == nil {
		l = &level{name: d.domain, file: r.file, line: d.line}
		c.domains[d.domain] = l
	}
	if isEmpty(d.descriptors) {
		r.warn(d.line, fmt.Sprintf("domain: %q has no descriptors, so its requests are not limited", d.domain))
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
		if item.Kind != yaml.MappingNode {
			continue // check has reported it
		}
		d := r.descriptor(item, "key", "value", "rate_limit", "descriptors", "shadow_mode", "quota_mode",
			"detailed_metric", "value_to_metric", "share_threshold", "metadata")
		if d.key == "" {
			r.report(item.Line, "key: is required")
			continue
		}
		child := &level{name: d.key, hasValue: d.value != "", shared: d.shared, valueToMetric: d.valueToMetric, file: r.file, line: item.Line}
		if child.hasValue {
			child.name += "_" + d.value
		}
		if same := l.children[child.name]; same != nil {
			r.report(item.Line, fmt.Sprintf("key: %q has its descriptor already, in %s, line %d: remove one of them", child.name, same.file, same.line))
			continue
		}
		if d.shared && !strings.Contains(child.name, "*") {
			r.report(item.Line, "share_threshold: needs a value with a *, as there is nothing to share otherwise")
		}
		l.add(child)
		levels := append(slices.Clone(above), child)
		if d.limit == nil && isEmpty(d.descriptors) {
			r.warn(item.Line, child.name+": has no rate_limit, so its requests are not limited. If that is meant, write rate_limit: {unlimited: true}")
		}
		if d.limit != nil {
			if child.rule = r.rule(d); child.rule != nil {
				child.rule.Domain, child.rule.Path, child.rule.levels = domain, pathOf(levels), levels
				c.rules = append(c.rules, child.rule)
			}
		}
		r.children(c, child, domain, levels, d.descriptors)
	}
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

// rule returns the rule of the descriptor d, which has a limit, or nil after it has reported a problem.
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
		r.report(f.unitLine, fmt.Sprintf("unit: is %q, must be %s", f.unit, all))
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
				r.warn(last.line, fmt.Sprintf("replaces: no rule of the domain has the name %q", other))
			}
		}
	}
}

// A descriptor has the values of the fields of one mapping. A field that is absent, or has no value, is zero.
type descriptor struct {
	line                  int // of domain
	domain, key, value    string
	descriptors           *yaml.Node // a list
	limit                 *yaml.Node // a mapping
	shadow, quota         bool
	detailed              bool
	valueToMetric, shared bool
	metadata              map[string]any
	unit, name            string
	unitLine              int
	limitOf, multiplier   uint32
	limited, unlimited    bool
	replaces              *yaml.Node // a list
}

// descriptor reads the mapping n, in which the given fields have a meaning. It warns of others.
func (r *reader) descriptor(n *yaml.Node, meant ...string) *descriptor {
	d := new(descriptor)
	for _, f := range r.fields(n) {
		if !slices.Contains(meant, f.name) {
			if slices.Contains(names, f.name) {
				r.warn(f.line, f.name+": has no effect here; the fields are "+strings.Join(meant, ", "))
			}
			continue
		}
		v := r.resolve(f.value)
		if v.Kind == yaml.ScalarNode && kindOf(v) == null {
			continue
		}
		r.set(d, f, v)
	}
	return d
}

// set sets what the field f with the value v stands for.
func (r *reader) set(d *descriptor, f field, v *yaml.Node) {
	switch f.name {
	case "domain":
		d.domain, d.line = r.text(f, v), f.line
	case "key":
		d.key = r.text(f, v)
	case "value":
		d.value = r.text(f, v)
	case "name":
		d.name = r.text(f, v)
	case "unit":
		d.unit, d.unitLine = r.text(f, v), f.line
	case "requests_per_unit":
		d.limitOf, d.limited = r.number(f, v, 0), true
	case "unit_multiplier":
		d.multiplier = r.number(f, v, 1)
	case "unlimited":
		d.unlimited = r.boolean(f, v)
	case "shadow_mode":
		d.shadow = r.boolean(f, v)
	case "quota_mode":
		d.quota = r.boolean(f, v)
	case "detailed_metric":
		d.detailed = r.boolean(f, v)
	case "value_to_metric":
		d.valueToMetric = r.boolean(f, v)
	case "share_threshold":
		d.shared = r.boolean(f, v)
	case "descriptors":
		d.descriptors = r.of(yaml.SequenceNode, f, v, "a list")
	case "replaces":
		d.replaces = r.of(yaml.SequenceNode, f, v, "a list")
	case "rate_limit":
		d.limit = r.of(yaml.MappingNode, f, v, "a mapping")
	case "metadata":
		if r.of(yaml.MappingNode, f, v, "a mapping") != nil {
			d.metadata, _ = r.anyOf(v).(map[string]any)
		}
	}
}

// of returns v if it is of that kind, or nil after it has reported that it is not.
func (r *reader) of(k yaml.Kind, f field, v *yaml.Node, what string) *yaml.Node {
	if v.Kind != k {
		r.report(f.line, f.name+": must be "+what)
		return nil
	}
	return v
}

// text reads text, which may look like a number or a boolean.
func (r *reader) text(f field, v *yaml.Node) string {
	if r.of(yaml.ScalarNode, f, v, "text") == nil {
		return ""
	}
	return v.Value
}

func (r *reader) boolean(f field, v *yaml.Node) bool {
	if v.Kind != yaml.ScalarNode || kindOf(v) != boolean {
		r.report(f.line, f.name+": must be true or false, without quotes")
		return false
	}
	return slices.Contains(trues, v.Value)
}

// number reads a whole number that must not be below least.
func (r *reader) number(f field, v *yaml.Node, least int64) uint32 {
	if v.Kind == yaml.ScalarNode && kindOf(v) == integer {
		if n, err := parseInteger(v.Value); err == nil && n >= least && n <= math.MaxUint32 {
			return uint32(n)
		}
	}
	if digits := textfile.PlainNumber(v.Value); digits != "" {
		r.report(f.line, f.name+": must be a whole number: write "+digits)
		return 0
	}
	r.report(f.line, fmt.Sprintf("%s: must be a whole number from %d to %d, without quotes", f.name, least, uint32(math.MaxUint32)))
	return 0
}
