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
	return fmt.Sprintf("%s: %s. The policy will be applied as soon as all nodes are upgraded", e.path, DescribeOlder(e.members))
}

// DescribeOlder says which fields of a policy each of the members doesn't know.
func DescribeOlder(members []peer.OlderMember) string {
	var all []string
	for _, m := range members {
		all = append(all, fmt.Sprintf("%s runs Sluice %s, which doesn't support %s", m.Name, m.Release, strings.Join(m.Lacks, " or ")))
	}
	return strings.Join(all, "; ")
}

// membersHaveChanged reports whether the policy file is waiting for members, and other ones are in the way now.
func (r *Reloader) membersHaveChanged() bool {
	last, ok := errors.AsType[olderMembersError](r.policyFile.lastProblem())
	if !ok {
		return false
	}
	return DescribeOlder(r.config.MembersLacking(last.fields)) != DescribeOlder(last.members)
}
