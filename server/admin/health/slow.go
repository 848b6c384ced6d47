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

// slowFindings returns the findings about slow members that still lead partitions. They come before
// other findings of the same impact, which are often only symptoms.
func slowFindings(resp *adminv1.MembersResponse) (all findings) {
	members := resp.GetMembers()
	all.about(members, isSlowAndServing, maybeAffected, slowHeadline)
	if !othersHoldEverything(resp) && !slices.ContainsFunc(members, isUnexpectedlySilent) { // it may hold the rest
		all.about(members, isSetAside, maybeAffected, "%s [is|are] slow, and still handing over keys")
	}
	return all
}

// asideFindings returns the finding about a member that is set aside. It comes after a node that is
// down, which needs the operator more.
func asideFindings(resp *adminv1.MembersResponse) (all findings) {
	all.about(resp.GetMembers(), isSetAside, notAffected, "%s [was|were] set aside for being slow")
	return all
}

// othersHoldEverything reports whether the responding members that aren't set aside hold all partitions.
func othersHoldEverything(resp *adminv1.MembersResponse) bool {
	var held uint32
	for _, m := range resp.GetMembers() {
		if m.GetError() == "" && !isSetAside(m) {
			held += m.GetHeld()
		}
	}
	return held >= resp.GetPartitions()
}

func isUnexpectedlySilent(m *adminv1.Member) bool { return m.GetError() != "" && !isSetAside(m) }
