package envoyrules

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	rlsv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
)

// maxLevels is how deep descriptors may nest by xDS: about as deep as in files.
const maxLevels = maxDepth / 3

// FromXDS returns what the resources of an xDS server say, which replace the Config old; that may be nil. Their order and that of their
// descriptors mean nothing: of two wildcards that match, the longer counts. Descriptors of one name are merged.
//
// If rules are wrong the error is an [*Error], and the Config has all others, and the wrong ones as old has them. If a domain is empty
// or there twice the Config is nil.
func FromXDS(old *Config, resources []*rlsv3.RateLimitConfig) (*Config, error) {
	r := &xdsReader{old: old, config: &Config{domains: make(map[string]*level)}}
	r.where = r.position
	c := r.config
	for _, resource := range slices.SortedFunc(slices.Values(resources), func(a, b *rlsv3.RateLimitConfig) int {
		return strings.Compare(a.GetDomain(), b.GetDomain())
	}) {
		switch r.domain = resource.GetDomain(); {
		case r.domain == "":
			return nil, errors.New("a resource has no domain")
		case c.Has(r.domain):
			return nil, fmt.Errorf("two resources have the domain %q", r.domain)
		}
		c.domains[r.domain] = &level{name: r.domain}
		r.children(c.domains[r.domain], nil, resource.GetDescriptors())
	}
	r.where = nil
	r.warnUnused(c)
	c.warnings, c.partial = r.warnings, r.mistakes > 0
	c.computeFingerprint(append(c.Domains(), r.exempt...)...)
	if c.partial {
		return c, &r.wrong
	}
	return c, nil
}

// An xdsReader reads resources into config.
type xdsReader struct {
	reader
	config *Config
	domain string                       // the one that is read
	trail  []*rlsv3.RateLimitDescriptor // down to the one that is read
	exempt []string                     // the levels with neither a rule nor descriptors: they keep requests from other rules
}

// An xdsItem is a descriptor with its level.
type xdsItem struct {
	*rlsv3.RateLimitDescriptor
	level *level
}

// children reads list and all below it: it adds their levels below parent and their rules to r.config. above are the levels down
// to and with parent, without that of the domain; r.trail must have their descriptors. Mistakes go to r. It cuts r.trail to that
// length itself. r.domain must be set.
func (r *xdsReader) children(parent *level, above []*level, list []*rlsv3.RateLimitDescriptor) {
	r.trail = r.trail[:len(above)]
	if len(list) > 0 && len(above) == maxLevels {
		r.report(0, fmt.Sprintf("descriptors: are nested more than %d levels deep", maxLevels))
		return
	}
	items := make([]xdsItem, 0, len(list))
	for _, d := range list {
		if d.GetKey() == "" {
			r.report(0, "descriptors: a descriptor has no key")
			continue
		}
		l := newLevel(d.GetKey(), d.GetValue())
		// Envoy Gateway has a route's name as key and as value, and most of these end with a *.
		l.wildcard = l.wildcard && !strings.Contains(d.GetKey(), "*")
		items = append(items, xdsItem{d, l})
	}
	slices.SortFunc(items, func(a, b xdsItem) int {
		return cmp.Or(len(b.level.name)-len(a.level.name), strings.Compare(a.level.name, b.level.name), strings.Compare(a.GetKey(), b.GetKey()))
	})
	for len(items) > 0 {
		same := 1
		for same < len(items) && items[same].level.name == items[0].level.name {
			same++
		}
		r.merge(parent, append(slices.Clone(above), items[0].level), items[:same])
		items = items[same:]
	}
}

// merge reads items, one or more descriptors of one name, as one level: the last of levels, which lead down from the domain. It
// adds that level below parent, with its rule and the descriptors of all items. Limits that differ are a mistake: then the old
// rule counts, or without one the strictest. It reports mistakes to r, and sets the last element of r.trail itself; the ones
// before must be set.
func (r *xdsReader) merge(parent *level, levels []*level, items []xdsItem) {
	r.trail = append(r.trail[:len(levels)-1], items[0].RateLimitDescriptor)
	before := r.mistakes
	var below []*rlsv3.RateLimitDescriptor
	var all []*Rule
	for _, d := range items {
		below = append(below, d.GetDescriptors()...)
		if d.GetRateLimit() != nil {
			all = append(all, r.ruleOf(d.RateLimitDescriptor, levels))
		}
	}
	wrong := r.mistakes > before
	var rule *Rule
	if len(all) > 0 && !wrong {
		rule = slices.MinFunc(all, byStrictness)
		if len(all) > 1 && byStrictness(rule, slices.MaxFunc(all, byStrictness)) != 0 {
			r.report(0, "has several different limits, but only one can apply: remove the extra limits")
			rule = cmp.Or(r.old.ruleAt(r.domain, levels), rule)
		}
	}
	l := r.place(r.config, parent, r.domain, levels, rule, wrong, len(below) == 0)
	if l == nil {
		return
	}
	r.children(l, levels, below)
	if l.rule == nil && len(l.children) == 0 {
		r.exempt = append(r.exempt, r.domain+" "+pathOf(levels))
	}
}

// ruleOf returns a new rule for d, which must have a limit, at the last of levels. It adds the rule to no Config. It reports
// mistakes to r: if r.mistakes has grown during the call, the result must not be used.
func (r *xdsReader) ruleOf(d *rlsv3.RateLimitDescriptor, levels []*level) *Rule {
	of := d.GetRateLimit()
	f := &limit{requests: of.GetRequestsPerUnit(), limited: true, unlimited: of.GetUnlimited(), name: of.GetName()}
	if of.GetUnit() != rlsv3.RateLimitUnit_UNKNOWN {
		f.unit = of.GetUnit().String()
	}
	for _, other := range of.GetReplaces() {
		f.replaces = append(f.replaces, replaced{name: other.GetName()})
	}
	if len(f.replaces) > 0 {
		levels[len(levels)-1].file = r.position() // for warnUnused
	}
	o := options{shadow: d.GetShadowMode(), quota: d.GetQuotaMode(), detailed: d.GetDetailedMetric()}
	if d.GetMetadata() != nil {
		o.metadata = d.GetMetadata().AsMap()
	}
	rule := r.rule(r.domain, levels, f, o)
	rule.Budget = rule.Quota // Envoy AI Gateway asks its quotas with 1, and reports the tokens at the end
	return rule
}

// byStrictness compares two rules of one level, for sorting. It is negative if a lets fewer requests a second pass than b.
// Unlimited and shadow rules come last. It returns 0 only if they say the same.
func byStrictness(a, b *Rule) int {
	rate := func(r *Rule) float64 {
		if r.Unlimited || r.Shadow {
			return math.Inf(1)
		}
		return float64(r.Limit) / float64(r.Unit.seconds())
	}
	return cmp.Or(cmp.Compare(rate(a), rate(b)), strings.Compare(a.meaning(), b.meaning()))
}

// position returns where the reader is, for problems: the domain, and the descriptors from the outside in, as r.domain and
// r.trail have them. What may be an API key is hidden.
func (r *xdsReader) position() string {
	names := []string{"domain " + r.domain}
	for i, d := range r.trail {
		name := d.GetKey()
		// The name of a route or a policy leads the operator to its tenant. Other keys, and values, may have that of a header.
		if isRoute := i == 0 && strings.Contains(name, "/"); !isRoute && name != "masked_remote_address" {
			name = hideKeys(name)
		}
		if d.GetValue() != "" && d.GetValue() != d.GetKey() {
			name += "=" + hideKeys(d.GetValue())
		}
		names = append(names, name)
	}
	return strings.Join(names, " > ")
}
