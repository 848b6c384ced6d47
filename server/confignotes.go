package server

import (
	"fmt"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/server/internal/reload"
)

const chargesWithoutRules = "the policy's envoy.charges have no effect without --envoy-config or --xds-server"

// ruleNotes returns notes about the parts of Envoy's rules that are valid, but probably not what the
// operator meant. Each names only the first case, because an xDS server may send thousands.
func ruleNotes(s *reload.Snapshot) (all []diagnosis.Message) {
	add := func(format string, args ...any) {
		all = append(all, diagnosis.ConfigWarning.Message(fmt.Sprintf(format, args...)))
	}
	charges := s.Policy.Envoy().Charges
	if s.Rules == nil && len(charges) > 0 {
		add(chargesWithoutRules)
	}
	if s.Ruleset == nil {
		return all
	}
	for _, charge := range charges {
		if s.Rules.Rule(charge.Domain, charge.Rule) == nil {
			add("envoy.charges in the policy refers to the rule %q of the domain %q, which this node does not have. Fix the rule's name", charge.Rule, charge.Domain)
			break
		}
	}
	if warnings := s.Rules.Warnings(); len(warnings) == 1 {
		add("possible mistake in Envoy's rules: %s", warnings[0])
	} else if len(warnings) > 1 {
		add("%d possible mistakes in Envoy's rules, which the log lists. The first is %s", len(warnings), warnings[0])
	}
	return all
}
