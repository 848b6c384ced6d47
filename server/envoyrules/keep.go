package envoyrules

import "slices"

// Without what this file keeps of the previous Config, a typing error in a running node's files would switch a limit off.

// ruleAt returns the rule of c whose levels have the names of these, nil if there is none. c may be nil. levels lead down from
// the domain, without the domain's own level.
func (c *Config) ruleAt(domain string, levels []*level) *Rule {
	if c == nil {
		return nil
	}
	at := c.domains[domain]
	for i := 0; at != nil && i < len(levels); i++ {
		at = at.children[levels[i].name]
	}
	if at == nil {
		return nil
	}
	return at.rule
}

// keepMissing adds to c the rules that it lacks and that old has from the files whose paths are true in files. It adds their
// domains and levels too. old may be nil. Call it after all files are read into c, and before computeFingerprint.
func (c *Config) keepMissing(old *Config, files map[string]bool) {
	if old == nil {
		return
	}
	for _, rule := range old.rules {
		if !files[rule.levels[len(rule.levels)-1].file] || c.ruleAt(rule.Domain, rule.levels) != nil {
			continue
		}
		at := c.domains[rule.Domain]
		if at == nil {
			at = &level{name: rule.Domain}
			c.domains[rule.Domain] = at
		}
		for _, l := range rule.levels {
			if at.children[l.name] == nil {
				at.add(&level{name: l.name, wildcard: l.wildcard})
			}
			at = at.children[l.name]
		}
		c.setRule(at, rule)
	}
}

// setRule makes rule that of the level l, in place of the one that l has. It does nothing if rule is nil. It updates c.rules too,
// so l must be a level of c.
func (c *Config) setRule(l *level, rule *Rule) {
	switch {
	case rule == nil:
		return
	case l.rule == nil:
		c.rules = append(c.rules, rule)
	default:
		c.rules[slices.Index(c.rules, l.rule)] = rule
	}
	l.rule = rule
}
