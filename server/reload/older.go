package reload

import (
	"errors"
	"slices"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// An upgradeError rejects a valid policy that adds calendar windows while some nodes don't support them.
type upgradeError struct{ nodes []string }

func (e upgradeError) Error() string {
	return "the new policy adds calendar windows, which some nodes don't support. Upgrade " + strings.Join(e.nodes, ", ") +
		", and the policy will be applied automatically"
}

// checkSupport returns an upgradeError if p has to wait for other nodes.
func (r *Reloader) checkSupport(p *policy.Policy) error {
	current := r.Current()
	if current == nil || r.config.WithoutCalendarWindows == nil {
		return nil
	}
	if nodes := r.config.WithoutCalendarWindows(); len(nodes) > 0 && addsCalendarWindows(p, current.Policy) {
		return upgradeError{nodes}
	}
	return nil
}

// olderNodesChanged reports whether the policy file waits for an upgrade, and the nodes that need one
// are no longer the same.
func (r *Reloader) olderNodesChanged() bool {
	e, waiting := errors.AsType[upgradeError](r.policyFile.lastProblem())
	return waiting && !slices.Equal(e.nodes, r.config.WithoutCalendarWindows())
}

// addsCalendarWindows reports whether a tier, or a key with its own limits, has calendar windows in next
// and none in current. Those that have them already don't hold up other changes, such as revoking a key.
func addsCalendarWindows(next, current *policy.Policy) bool {
	adds := func(after, before *limiter.Tier) bool {
		return after.HasCalendarWindows() && (before == nil || !before.HasCalendarWindows())
	}
	for _, tier := range next.Tiers() {
		if before, _ := current.Tier(tier.Name()); adds(tier, before) {
			return true
		}
	}
	for hash := range next.AllKeys() {
		if key := next.Listed(hash); key.OwnLimits() && adds(key.Tier, current.Listed(hash).Tier) {
			return true
		}
	}
	return false
}
