package reload

import (
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/envoyrules"
)

// A policyCandidate is a policy that may replace the current one, or the error of loading it.
// The zero value proposes no change.
type policyCandidate struct {
	policy *policy.Policy
	err    error
	older  []peer.OlderMember // the members that can't load the policy
}

// A rulesCandidate has rules that may replace the current ones, or the error of loading them.
// It has both if only some rules are invalid. The zero value proposes no change.
type rulesCandidate struct {
	rules *envoyrules.Config
	err   error
}

// problems says why resolve rejected each candidate. A field is nil if the candidate was accepted
// or absent.
type problems struct {
	policy, rules error
}

// A mismatchError rejects a candidate that is valid by itself: with it, the policy would charge a
// rule that does not exist. A change of the other file can make the candidate acceptable.
type mismatchError struct{ error }

func (e mismatchError) Unwrap() error { return e.error }

// resolve decides which policy and rules follow current. It has no side effects, and leaves it to
// the caller to replace the Ruleset.
//
// The policy is decided first, and needs its charged rules in either the current rules or the
// candidate. The rules must then fit the policy that was chosen. So a charged rule can be renamed
// by changing both files.
func resolve(current Snapshot, p policyCandidate, r rulesCandidate) (next Snapshot, found problems) {
	next = current
	found.policy = p.err
	switch {
	case p.policy == nil || p.err != nil:
	case len(p.older) > 0:
		found.policy = olderMembersError{current.policyPath, p.policy.NewerFields(), p.older}
	default:
		found.policy = current.mismatch(p.policy, current.Rules)
		if r.rules != nil && current.mismatch(p.policy, r.rules) == nil {
			found.policy = nil
		}
		if found.policy == nil && !p.policy.Same(current.Policy) {
			next.Policy = p.policy.KeepingTiersOf(current.Policy)
		}
	}

	if r.rules == nil {
		found.rules = r.err
	} else if found.rules = current.mismatch(next.Policy, r.rules); found.rules == nil {
		// Even with the same fingerprint: it omits descriptors without limits, positions and mistakes.
		next.Rules = r.rules
	}
	return next, found
}

// mismatch returns a mismatchError if p charges a rule that c lacks, and that matters for s.
func (s *Snapshot) mismatch(p *policy.Policy, c *envoyrules.Config) error {
	if !s.checkCharges {
		return nil
	}
	if err := c.CheckCharges(p.Envoy().Charges, s.policyPath); err != nil {
		return mismatchError{err}
	}
	return nil
}
