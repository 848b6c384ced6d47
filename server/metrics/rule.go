package metrics

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
)

// A RuleResult says what became of hits that fall under a rule for Envoy.
type RuleResult uint8

// The results.
const (
	WithinLimit RuleResult = iota
	OverLimit
	ShadowMode // over the limit of a rule that refuses nothing
	Unlimited
	ruleResults
)

var ruleResultNames = [ruleResults]string{"within_limit", "over_limit", "shadow_mode", "unlimited"}

// RuleHits has the counters of a rule, or of some values under it.
type RuleHits struct {
	results [ruleResults]atomic.Uint64
	near    atomic.Uint64
}

// Add counts hits. near says that they were within the limit, and left less than a fifth of it.
func (h *RuleHits) Add(r RuleResult, hits uint64, near bool) {
	h.results[r].Add(hits)
	if near {
		h.near.Add(hits)
	}
}

// maxLabels is how many labels a rule may have beside its own.
const maxLabels = 1000

// A Rule has the counters of a rule for Envoy. It is safe for concurrent use.
type Rule struct {
	domain, name string
	RuleHits

	mu     sync.Mutex
	labels map[string]*RuleHits
}

// Labeled returns the counters under label, and makes them at the first call. Once the rule has maxLabels labels, a new one gets
// the rule's own counters. It locks r.mu.
func (r *Rule) Labeled(label string) *RuleHits {
	r.mu.Lock()
	defer r.mu.Unlock()
	h, ok := r.labels[label]
	switch {
	case ok:
		return h
	case len(r.labels) >= maxLabels:
		return &r.RuleHits
	case r.labels == nil:
		r.labels = make(map[string]*RuleHits)
	}
	h = new(RuleHits)
	r.labels[label] = h
	return h
}

// Uncounted says why hits of Envoy are not counted.
type Uncounted uint8

// The reasons.
const (
	NoRule       Uncounted = iota // no rule matches the descriptor, or it has no API key
	NegativeHits                  // the policy does not list the rule under envoy.charges
	uncountedReasons
)

var uncountedNames = [uncountedReasons]string{"no_rule", "negative_hits"}

// A Domain counts descriptors of one domain that nothing was counted for.
type Domain [uncountedReasons]atomic.Uint64

// Add counts so many descriptors.
func (d *Domain) Add(why Uncounted, descriptors int) { d[why].Add(uint64(descriptors)) }

// envoyCounts are the counters of Envoy's rate limit service. Only KeepRules removes any: if files drop a rule and have it again
// later, its counts continue.
type envoyCounts struct {
	mu      sync.Mutex // guards both maps
	rules   map[[2]string]*Rule
	domains map[string]*Domain
}

// Rule returns the counters of the rule with this name in a domain, and makes them at the first call. They last until KeepRules
// removes them. It locks m.envoy.mu.
func (m *Metrics) Rule(domain, name string) *Rule {
	m.envoy.mu.Lock()
	defer m.envoy.mu.Unlock()
	r, ok := m.envoy.rules[[2]string{domain, name}]
	if !ok {
		r = &Rule{domain: domain, name: name}
		m.envoy.rules[[2]string{domain, name}] = r
	}
	return r
}

// Domain returns the counters of a domain of the files, or with "" those of all others. It makes them at the first call. It locks
// m.envoy.mu.
func (m *Metrics) Domain(name string) *Domain {
	m.envoy.mu.Lock()
	defer m.envoy.mu.Unlock()
	d, ok := m.envoy.domains[name]
	if !ok {
		d = new(Domain)
		m.envoy.domains[name] = d
	}
	return d
}

// KeepRules removes the counters of all rules that are not true in rules, and of the domains other than "" for which hasDomain
// returns false. Without it they would pile up where routes come and go. It locks m.envoy.mu, also while it calls hasDomain.
func (m *Metrics) KeepRules(rules map[*Rule]bool, hasDomain func(name string) bool) {
	m.envoy.mu.Lock()
	defer m.envoy.mu.Unlock()
	maps.DeleteFunc(m.envoy.rules, func(_ [2]string, r *Rule) bool { return !rules[r] })
	maps.DeleteFunc(m.envoy.domains, func(name string, _ *Domain) bool { return name != "" && !hasDomain(name) })
}

var (
	ruleHitsDesc = prometheus.NewDesc("sluice_envoy_hits_total",
		"Envoy hits that matched a rule, by result: `within_limit`, `over_limit`, `shadow_mode` or `unlimited`.", []string{"domain", "rule", "result"}, nil)
	nearLimitDesc = prometheus.NewDesc("sluice_envoy_near_limit_hits_total",
		"Envoy hits that were within a rule's limit but left less than 20% of the limit.", []string{"domain", "rule"}, nil)
	uncountedDesc = prometheus.NewDesc("sluice_envoy_uncounted_descriptors_total",
		"Envoy descriptors that were allowed without being counted, by reason: no_rule (no rule matches) or negative_hits (the rule does not "+
			"accept negative hits). The domain label is empty for domains that are not configured.",
		[]string{"domain", "reason"}, nil)
)

// collect sends all counts, without those that are 0. Two rules may have the same label, if the files have changed meanwhile:
// their counts are added up. It locks c.mu and each rule's mu itself.
func (c *envoyCounts) collect(to chan<- prometheus.Metric) {
	c.mu.Lock()
	rules, domains := maps.Clone(c.rules), maps.Clone(c.domains)
	c.mu.Unlock()
	all := make(map[[2]string]*RuleHits)
	add := func(domain, label string, h *RuleHits) {
		sum := all[[2]string{domain, label}]
		if sum == nil {
			sum = new(RuleHits)
			all[[2]string{domain, label}] = sum
		}
		for result := range h.results {
			sum.results[result].Add(h.results[result].Load())
		}
		sum.near.Add(h.near.Load())
	}
	for _, r := range rules {
		add(r.domain, r.name, &r.RuleHits)
		r.mu.Lock()
		for label, h := range r.labels {
			add(r.domain, label, h)
		}
		r.mu.Unlock()
	}
	for of, h := range all {
		h.collect(to, of[0], of[1])
	}
	for name, d := range domains {
		for why := range d {
			if n := d[why].Load(); n > 0 {
				to <- exporter.Counter(uncountedDesc, n, name, uncountedNames[why])
			}
		}
	}
}

// collect sends the counts that are not 0, with domain and rule as their labels.
func (h *RuleHits) collect(to chan<- prometheus.Metric, domain, rule string) {
	for result := range h.results {
		if n := h.results[result].Load(); n > 0 {
			to <- exporter.Counter(ruleHitsDesc, n, domain, rule, ruleResultNames[result])
		}
	}
	if n := h.near.Load(); n > 0 {
		to <- exporter.Counter(nearLimitDesc, n, domain, rule)
	}
}
