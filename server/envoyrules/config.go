package envoyrules

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
)

// A Config is what the files say. It never changes, and is safe for concurrent use.
type Config struct {
	domains     map[string]*level // by name; the level itself has only children
	rules       []*Rule           // in the order of the files
	warnings    []Problem
	partial     bool // the files have mistakes
	fingerprint string
}

// Has reports whether the files have the domain.
func (c *Config) Has(domain string) bool { return c.domains[domain] != nil }

// Find returns the rule for a request's descriptor, nil if there is none. The rule must be at the level of the last entry: one
// further up does not count.
func (c *Config) Find(domain string, entries []Entry) *Rule {
	at := c.domains[domain]
	for _, e := range entries {
		if at == nil {
			return nil
		}
		at = at.next(e)
	}
	if at == nil {
		return nil
	}
	return at.rule
}

// Domains returns the sorted names of all domains.
func (c *Config) Domains() []string { return slices.Sorted(maps.Keys(c.domains)) }

// Rules returns all rules in the order of the files. The caller must not change the slice.
func (c *Config) Rules() []*Rule { return c.rules }

// Rule returns the rule with that path, nil if there is none.
func (c *Config) Rule(domain, path string) *Rule {
	for _, r := range c.rules {
		if r.Domain == domain && r.Path == path {
			return r
		}
	}
	return nil
}

// Warnings returns what is allowed, and probably not meant.
func (c *Config) Warnings() []Problem { return c.warnings }

// Fingerprint returns 16 hex digits. Two Configs have the same if their rules are the same, and in the same order.
func (c *Config) Fingerprint() string { return c.fingerprint }

// FingerprintWith returns 16 hex digits for these files and a policy of the given fingerprint: by them nodes notice that they differ in one of both.
func (c *Config) FingerprintWith(policy string) string {
	sum := sha256.Sum256([]byte(policy + " " + c.fingerprint))
	return hex.EncodeToString(sum[:8])
}

// computeFingerprint sets c.fingerprint to a hash of the texts in more and of c.rules, in their order. more has what else
// distinguishes the Config, such as domains without rules, and may be empty. Call it after the last rule is added.
func (c *Config) computeFingerprint(more ...string) {
	hash := sha256.New()
	for _, text := range more {
		fmt.Fprintf(hash, "%q\n", text)
	}
	for _, r := range c.rules {
		fmt.Fprintf(hash, "%q %q %s\n", r.Domain, r.Path, r.meaning())
		for _, l := range r.levels {
			fmt.Fprintf(hash, " %q %t %t\n", l.name, l.shared, l.valueToMetric)
		}
	}
	c.fingerprint = hex.EncodeToString(hash.Sum(nil)[:8])
}

// meaning returns all that a rule says, but not where.
func (r *Rule) meaning() string {
	return fmt.Sprintf("%d %d %t %q %q %t %t %t %q", r.Limit, r.Unit, r.Unlimited, r.Name, r.Replaces, r.Shadow, r.Quota, r.detailed, fmt.Sprint(r.Metadata))
}
