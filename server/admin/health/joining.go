package health

import (
	"slices"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// isJoining reports whether m has not found the other members yet, or doesn't know who leads each partition.
func isJoining(m *adminv1.Member) bool {
	return m.GetState() == adminv1.NodeState_NODE_STATE_JOINING || hasProblem(diagnosis.NodeJoining)(m)
}

// joiningResponder returns the member that gave resp, if it is still joining and so can't judge the
// cluster: it may not know the other members, or have no connection to them yet. If it has heard from
// other members that they are all joining too, it knows enough, and the result is nil.
func joiningResponder(resp *adminv1.MembersResponse) *adminv1.Member {
	members := resp.GetMembers()
	i := slices.IndexFunc(members, func(m *adminv1.Member) bool { return m.GetName() == resp.GetAnsweredBy() })
	if i < 0 || !isJoining(members[i]) || members[i].GetState() == adminv1.NodeState_NODE_STATE_REFUSING {
		return nil
	}
	if len(members) > 1 && !slices.ContainsFunc(members, func(m *adminv1.Member) bool { return !isJoining(m) }) {
		return nil
	}
	return members[i]
}

// describeJoining completes the report of a responder that is still joining. It has only the problems
// that members report about themselves.
func (r *Report) describeJoining(responder *adminv1.Member, answered []*adminv1.Member) {
	r.ProblemDetails = memberProblems(answered)
	r.NoteDetails = reports(answered, notesOf)
	r.Problems, r.Notes = diagnosis.Texts(r.ProblemDetails), diagnosis.Texts(r.NoteDetails)
	r.Headline = "not healthy: " + responder.GetName() + " is still joining the cluster."
	r.Details = responder.GetName() + " doesn't know the state of the cluster yet. Wait, or run sluice status on another node."
	r.Joining = true
}

// justStarted is how long after its start a node is expected to receive its partitions.
const justStarted = 30 * time.Second

// isHandingOver reports whether partitions are moving because a node has just started or is shutting down.
func isHandingOver(resp *adminv1.MembersResponse, answered []*adminv1.Member) bool {
	return isRebalancing(resp, answered) && slices.ContainsFunc(answered, func(m *adminv1.Member) bool {
		return m.GetUptimeMs() < uint64(justStarted.Milliseconds()) || m.GetState() == adminv1.NodeState_NODE_STATE_DRAINING
	})
}
