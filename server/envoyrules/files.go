package envoyrules

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/textfile"
)

// parseAfter returns the rules of files that replace the Config old, which may be nil.
// A rule that has become wrong stays as old has it,
// and so do the rules of a file in which a mistake may hide them. With mistakes the error is an [*Error], and the Config is nil
// if no rule is left or the files have too many values. With mergeDomains several files may have one domain. old is not changed.
func parseAfter(old *Config, files []File, mergeDomains bool) (*Config, error) {
	c := &Config{domains: make(map[string]*level)}
	r := reader{old: old, unclear: make(map[string]bool)}
	for _, f := range files {
		r.file = f.Path
		if kind, line := textfile.Kind(f.Text); kind != "" && kind != textfile.RateLimit {
			r.report(line, "this seems to be "+kind+". An --envoy-config file must have the fields domain and descriptors")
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

// domain reads a file, whose top value is root, into c. The caller sets r.file first. Mistakes go to r. merge is the policy's
// envoy.merge_domains. Without it, a domain that c has already is a mistake, but its rules are added all the same.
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
		r.report(d.line, fmt.Sprintf("domain: %q is also defined in %s, line %d: put the domain's descriptors in one file, "+
			"or set envoy.merge_domains in the policy", hideKeys(d.domain), l.file, l.line))
	}
	if isEmpty(d.descriptors) {
		r.warn(d.line, fmt.Sprintf("domain: %q has no descriptors, so its requests are not limited", hideKeys(d.domain)))
	}
	r.children(c, l, d.domain, nil, d.descriptors)
}

// isEmpty reports whether a list is absent, or has nothing in it.
func isEmpty(list *yaml.Node) bool { return list == nil || len(list.Content) == 0 }

// children reads list, a list of descriptors or nil, and all below it: it adds their levels below l and their rules to c. above
// are the levels down to and with l, without that of the domain. Mistakes go to r.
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
			rule = r.rule(domain, levels, r.limit(d.limit), d.options)
		}
		if child = r.place(c, l, domain, levels, rule, r.mistakes > before, isEmpty(d.descriptors)); child != nil {
			r.children(c, child, domain, levels, d.descriptors)
		}
	}
}

// level reads item, a resolved item of a list of descriptors, but not what its rate_limit and its descriptors contain. It returns
// a new level and the item's fields, and reports mistakes to r. The caller must still build the rule and place the level. Both
// results are nil if a mistake leaves open which requests the item is for.
func (r *reader) level(item *yaml.Node) (*level, *descriptor) {
	if item.Kind != yaml.MappingNode {
		r.report(item.Line, `descriptors: each item must be a mapping, such as "- key: user"`)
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
	l := newLevel(d.key, d.value)
	l.shared, l.valueToMetric, l.file, l.line = d.shared, d.valueToMetric, r.file, item.Line
	if d.shared && !l.wildcard {
		r.report(item.Line, "share_threshold: applies only to a value that contains the wildcard *")
		l.shared = false
	}
	if d.limit == nil && isEmpty(d.descriptors) && r.mistakes == before {
		r.warn(item.Line, hideKeys(l.name)+": has no rate_limit, so its requests are not limited. If this is intended, add rate_limit: {unlimited: true}")
	}
	return l, d
}

// mayBeValue reports whether f is the field value, or an unknown field that begins as value does.
func mayBeValue(f field) bool {
	return f.name == "value" || !slices.Contains(names, f.name) && strings.HasPrefix(strings.ToLower(f.name), "v")
}

// limit reads the resolved mapping n, which is a rate_limit. It reports wrong fields to r, and never returns nil. reader.rule
// checks the unit and the names in replaces.
func (r *reader) limit(n *yaml.Node) *limit {
	r.check(n)
	d := r.descriptor(n, "unit", "unit_multiplier", "requests_per_unit", "unlimited", "name", "replaces")
	l := &limit{line: n.Line, requests: d.limitOf, limited: d.limited, unlimited: d.unlimited, unit: d.unit, unitLine: d.unitLine, multiplier: d.multiplier, name: d.name}
	if d.replaces == nil {
		return l
	}
	for _, item := range d.replaces.Content {
		if item = r.resolve(item); item.Kind == yaml.MappingNode {
			l.replaces = append(l.replaces, replaced{r.descriptor(item, "name").name, item.Line})
		}
	}
	return l
}
