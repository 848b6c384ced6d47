package reload

import (
	"errors"
	"fmt"
	"strings"

	"github.com/overten/sluice/cluster/peer"
)

// An olderMembersError rejects a valid policy because some members couldn't load it. They would keep their
// previous one, and the cluster would enforce two. The policy is offered again when the members change.
type olderMembersError struct {
	path    string
	fields  []string // the policy's NewerFields
	members []peer.OlderMember
}

func (e olderMembersError) Error() string {
	return fmt.Sprintf("%s: %s. The policy will be applied as soon as the cluster has no such node", e.path, describeOlder(e.members))
}

// describeOlder says which fields of a policy each of the members doesn't know.
func describeOlder(members []peer.OlderMember) string {
	var all []string
	for _, m := range members {
		all = append(all, fmt.Sprintf("%s runs Sluice %s, which doesn't support %s", m.Name, m.Release, alternatives(m.Lacks)))
	}
	return strings.Join(all, "; ")
}

// membersHaveChanged reports whether the policy file was rejected because of older members, and the set of
// those members has changed since.
func (r *Reloader) membersHaveChanged() bool {
	last, ok := errors.AsType[olderMembersError](r.policyFile.lastProblem())
	if !ok {
		return false
	}
	return describeOlder(r.config.MembersLacking(last.fields)) != describeOlder(last.members)
}

// alternatives returns one or more words as "a, b or c".
func alternatives(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// Conflict says why the cluster enforces two policies, or returns "" if all members can have the current
// one. They may not if this node has started with it, or if they have joined since it was applied.
func (r *Reloader) Conflict() string {
	older := r.config.MembersLacking(r.Current().Policy.NewerFields())
	if len(older) == 0 {
		return ""
	}
	return "the cluster enforces two different policies, because " + describeOlder(older) + ". Upgrade all nodes, or remove those fields from the policy"
}

// logConflict logs the Conflict when it has changed.
func (r *Reloader) logConflict() {
	if conflict := r.Conflict(); conflict != r.loggedConflict {
		if r.loggedConflict = conflict; conflict != "" {
			r.config.Log.Error("some nodes can't load this node's policy", "error", conflict)
		}
	}
}
