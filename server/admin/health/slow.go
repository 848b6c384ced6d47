package health

import (
	"slices"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

const slowHeadline = "%s [is|are] much slower than the other nodes"

// isSetAside and isSlowAndServing also work for a member that didn't respond, and so has no state.
func isSetAside(m *adminv1.Member) bool       { return hasProblem(diagnosis.NodeSetAside)(m) }
func isSlowAndServing(m *adminv1.Member) bool { return hasProblem(diagnosis.NodeSlow)(m) }

// slowFindings returns the findings about slow members. They come before other findings of the same
// impact, which are often only symptoms.
func slowFindings(resp *adminv1.MembersResponse) (all findings) {
	members := resp.GetMembers()
	all.about(members, isSlowAndServing, maybeAffected, slowHeadline)
	var heldByOthers uint32
	for _, m := range members {
		if m.GetError() == "" && !isSetAside(m) {
			heldByOthers += m.GetHeld()
		}
	}
	switch {
	case heldByOthers >= resp.GetPartitions():
		all.about(members, isSetAside, notAffected, "%s [was|were] set aside for being slow")
	case !slices.ContainsFunc(members, isUnexpectedlySilent): // such a member may hold the rest
		all.about(members, isSetAside, maybeAffected, "%s [is|are] slow, and still handing over keys")
	}
	return all
}

func isUnexpectedlySilent(m *adminv1.Member) bool { return m.GetError() != "" && !isSetAside(m) }
