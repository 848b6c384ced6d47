package envoyrules

import (
	"fmt"
	"strings"

	"github.com/overten/sluice/customer/policy"
)

// maxNamed is how many rules or domains an error names.
const maxNamed = 10

// CheckCharges returns a [*policy.Error] if any of all, the policy's envoy.charges, names a rule that c lacks. path is that of
// the policy's file, for the error. If the files have mistakes it returns nil, as those rules may be the wrong ones.
func (c *Config) CheckCharges(all []policy.EnvoyRule, path string) error {
	if c.partial {
		return nil
	}
	wrong := policy.Error{Path: path}
	for i, charge := range all {
		switch {
		case c.Rule(charge.Domain, charge.Rule) != nil:
		case len(wrong.Problems) == maxProblems:
			wrong.Omitted++
		default:
			wrong.Problems = append(wrong.Problems, policy.Problem{
				Line: charge.Line, Field: fmt.Sprintf("envoy.charges[%d]", i),
				Text: fmt.Sprintf("the --envoy-config files have no rule %q in the domain %q; %s",
					hideKeys(charge.Rule), hideKeys(charge.Domain), c.rulesOf(charge.Domain)),
			})
		}
	}
	if len(wrong.Problems) == 0 {
		return nil
	}
	return &wrong
}

// rulesOf returns a clause for an error, such as "its rules are a, b". If c lacks the domain, the clause names the domains
// instead.
func (c *Config) rulesOf(domain string) string {
	if c.domains[domain] == nil {
		return "the defined domains are " + listed(c.Domains())
	}
	var paths []string
	for _, r := range c.rules {
		if r.Domain == domain {
			paths = append(paths, r.Path)
		}
	}
	if len(paths) == 0 {
		return "the domain has no rules"
	}
	return "the domain's rules are " + listed(paths)
}

// listed returns the first maxNamed names without API keys, and how many more there are.
func listed(names []string) string {
	if more := len(names) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", hideKeys(strings.Join(names[:maxNamed], ", ")), more)
	}
	return hideKeys(strings.Join(names, ", "))
}
