package policy

import (
	"strings"
)

// Envoy has the settings for Envoy's rate limit service. They apply to domains that have rules in the
// format of envoyproxy/ratelimit.
type Envoy struct {
	// Charges are the rules on which each hit counts, also that of a request that is denied, and from which negative hits take
	// units back. They are for what Envoy reports when a stream is over.
	Charges []EnvoyRule
	// Together lets all descriptors of a request count, or none if one of them denies it.
	Together bool
	// MergeDomains allows several files to have the same domain.
	MergeDomains bool
	// Headers names the headers of answers. nil: they have those of Sluice.
	Headers *EnvoyHeaders

	apiKeyBudgets bool // it only changes the fingerprint
}

// An EnvoyRule names a rule: its domain, and its keys and values as metrics show them, as path_/cart*.user.
type EnvoyRule struct {
	Domain, Rule string
	Line         int // of the policy file, from 1
}

// EnvoyHeaders are the names of the headers with a limit, what remains of it, and in how many seconds that grows. All are empty if answers shall have
// no headers.
type EnvoyHeaders struct{ Limit, Remaining, Reset string }

// Envoy returns the policy's field envoy. The caller must not change what it refers to.
func (p *Policy) Envoy() Envoy { return p.envoy }

// isZero reports whether the policy says nothing about Envoy.
func (e *Envoy) isZero() bool {
	return len(e.Charges) == 0 && !e.Together && !e.MergeDomains && e.Headers == nil && !e.apiKeyBudgets
}

// envoy reads f, the field envoy, and returns the zero Envoy if it is absent. The caller stores the result in the policy. If it
// reports a problem to b, the result must not be used.
func (b *builder) envoy(f field) Envoy {
	m, _ := b.Mapping(f, "charges", "together", "merge_domains", "headers", "api_key_budgets")
	return Envoy{
		Charges:       b.charges(m.Get("charges")),
		Together:      b.Bool(m.Get("together")),
		MergeDomains:  b.Bool(m.Get("merge_domains")),
		Headers:       b.envoyHeaders(m.Get("headers")),
		apiKeyBudgets: b.alwaysOn(m.Get("api_key_budgets"), "the costs that Envoy reports always count"),
	}
}

// charges reads envoy.charges, the rules on which each hit counts, also that of a denied request; nil if f is absent. It reports
// a rule that is incomplete or given twice: the result must not be used then.
func (b *builder) charges(f field) (all []EnvoyRule) {
	items, _ := b.Items(f)
	lines := make(map[[2]string]int, len(items))
	for _, item := range items {
		m, ok := b.Mapping(item, "domain", "rule")
		if !ok {
			continue
		}
		rule := EnvoyRule{b.requiredText(m.Get("domain")), b.requiredText(m.Get("rule")), item.Line}
		if first, twice := lines[[2]string{rule.Domain, rule.Rule}]; twice {
			b.Report(item, "is given twice, first on line %d", first)
		}
		lines[[2]string{rule.Domain, rule.Rule}] = item.Line
		all = append(all, rule)
	}
	return all
}

// envoyHeaders reads envoy.headers, the names of the headers of answers. It returns nil if f is absent or no mapping, and empty
// names, which mean no headers, for an empty mapping. Otherwise it reports each of the three names that is missing or invalid.
func (b *builder) envoyHeaders(f field) *EnvoyHeaders {
	m, ok := b.Mapping(f, "limit", "remaining", "reset")
	if !ok {
		return nil
	}
	if m.Len() == 0 {
		return new(EnvoyHeaders)
	}
	return &EnvoyHeaders{b.headerName(m.Get("limit")), b.headerName(m.Get("remaining")), b.headerName(m.Get("reset"))}
}

// headerName reads the name of a header, which is required.
func (b *builder) headerName(f field) string {
	name := b.requiredText(f)
	if strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		b.Report(f, "must be a header name, such as RateLimit-Limit")
	}
	return name
}

// requiredText reads a text, and reports a field that is absent or empty. After a problem it returns "".
func (b *builder) requiredText(f field) string {
	b.Require(f)
	text, ok := b.Text(f)
	if ok && text == "" {
		b.Report(f, "must not be empty")
	}
	return text
}

// envoy adds all that e means to the hash. It writes even for a zero e: the caller skips it then, so that older nodes compute the
// same fingerprint.
func (w fingerprintHash) envoy(e *Envoy) {
	w.text("envoy")
	w.boolean(e.Together)
	w.boolean(e.MergeDomains)
	if w.boolean(e.Headers != nil); e.Headers != nil {
		w.text(e.Headers.Limit)
		w.text(e.Headers.Remaining)
		w.text(e.Headers.Reset)
	}
	w.number(int64(len(e.Charges)))
	for _, c := range e.Charges {
		w.text(c.Domain)
		w.text(c.Rule)
	}
	if e.apiKeyBudgets { // only then, so that older nodes compute the same fingerprint without it
		w.text("api_key_budgets")
	}
}
