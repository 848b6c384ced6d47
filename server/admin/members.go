package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/peer"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// memberTimeout is how long members have to answer. It is short, so that the operator gets the answers of the others before
// the call's own deadline.
const memberTimeout = time.Second

// searchTimeout replaces memberTimeout when members search their caches of looked-up keys. A busy node
// can need more than a second for a million keys.
const searchTimeout = 3 * time.Second

// timeoutFor returns how long members have to answer: memberTimeout, or three quarters of the time until ctx ends if that is
// less.
func timeoutFor(ctx context.Context) time.Duration { return timeoutUpTo(ctx, memberTimeout) }

func timeoutUpTo(ctx context.Context, longest time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return min(longest, time.Until(deadline)*3/4)
	}
	return longest
}

// Members returns the status of every member, sorted by name. A member that did not answer has an error instead. It blocks for
// memberTimeout at most, and fails only if ctx has ended.
func (s *service) Members(ctx context.Context, _ *adminv1.MembersRequest) (*adminv1.MembersResponse, error) {
	members, err := s.members(ctx)
	if err != nil {
		return nil, err
	}
	resp := &adminv1.MembersResponse{AnsweredBy: s.Node, Partitions: clampUint32(s.Partitions), Agree: agree(members)}
	for _, m := range members {
		resp.Members = append(resp.Members, m.toProto())
	}
	resp.Former, resp.QuotasPossible = formerMembers(members), s.names.Load().policy.QuotasPossible()
	if s.Replicas {
		resp.Former = withoutReplaced(resp.Former, members)
	}
	return resp, nil
}

// members asks all members for their status, and returns them sorted by name. It blocks for memberTimeout at most. A member that
// did not answer is listed with its err. It fails only if ctx has ended, with a gRPC error.
func (s *service) members(ctx context.Context) ([]member, error) {
	gatherCtx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	var members []member
	for st, err := range s.Cluster.Members(gatherCtx) {
		members = append(members, member{st, err})
	}
	if err := ctx.Err(); err != nil {
		return nil, s.clusterError(err)
	}
	slices.SortFunc(members, func(a, b member) int { return cmp.Compare(a.Name, b.Name) })
	return members, nil
}

// formerMembers returns the nodes that members have seen leave or vanish, without those that are members again. If several
// members report the same node, the longest absence counts. The result is sorted by name.
func formerMembers(members []member) (all []*adminv1.FormerMember) {
	gone := make(map[string]peer.Former)
	for _, m := range members {
		for _, f := range m.Former {
			before, known := gone[f.Name]
			f.Left = f.Left || before.Left // some members miss the message that a node leaves
			f.Zone = cmp.Or(f.Zone, before.Zone)
			if known {
				f.Gone = max(f.Gone, before.Gone)
			}
			gone[f.Name] = f
		}
	}
	for _, m := range members {
		delete(gone, m.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(gone)) {
		f := gone[name]
		all = append(all, &adminv1.FormerMember{Name: f.Name, GrpcAddress: f.GRPC, GoneMs: floorMillis64(f.Gone), Left: f.Left, Zone: f.Zone})
	}
	return all
}

// noticeTime is how long members may take to notice that one has vanished. Its replacement may have started by then.
const noticeTime = 10 * time.Second

// withoutReplaced removes from former one vanished node for each member that has started since. Without that, a cluster would be
// unhealthy for a day after a Deployment has replaced a pod, as the new one has another name. It changes former in place: use
// only the result.
func withoutReplaced(former []*adminv1.FormerMember, members []member) []*adminv1.FormerMember {
	var uptimes []time.Duration
	for _, m := range members {
		if m.err == nil {
			uptimes = append(uptimes, m.Uptime)
		}
	}
	slices.Sort(uptimes)
	replaced := make(map[string]bool)
	for _, f := range slices.SortedFunc(slices.Values(former), func(a, b *adminv1.FormerMember) int { return cmp.Compare(a.GetGoneMs(), b.GetGoneMs()) }) {
		if !f.GetLeft() && len(uptimes) > 0 && floorMillis64(max(0, uptimes[0]-noticeTime)) <= f.GetGoneMs() {
			replaced[f.GetName()], uptimes = true, uptimes[1:]
		}
	}
	return slices.DeleteFunc(former, func(f *adminv1.FormerMember) bool { return replaced[f.GetName()] })
}

// A member is the status that one node sent, or the error if it did not answer.
type member struct {
	peer.NodeStatus
	err error
}

// agree reports whether all members that answered have the same view and the same policy. It returns false if one of
// them has no view yet, or if none answered.
func agree(members []member) bool {
	var first *member
	for i := range members {
		m := &members[i]
		switch {
		case m.err != nil:
		case m.View == 0:
			return false
		case first == nil:
			first = m
		case m.View != first.View || m.Policy != first.Policy:
			return false
		}
	}
	return first != nil
}

// toProto returns the member as protobuf. If the node did not answer, its state is unspecified and Error is set.
func (m *member) toProto() *adminv1.Member {
	out := &adminv1.Member{
		Name: m.Name, State: nodeStates[m.State], Version: m.Version, Boot: m.Boot, UptimeMs: floorMillis64(m.Uptime),
		GrpcAddress: m.GRPC, PeerAddress: m.Peer, AdminAddress: m.Admin, Zone: m.Zone,
		ViewId: m.View, ViewMembers: clampUint32(m.Members), Policy: m.Policy, Keys: uint64(max(0, m.Keys)),
		Owned: clampUint32(m.Owned), Held: clampUint32(m.Held), Waiting: clampUint32(m.Waiting),
		Copies: clampUint32(m.Copies), Uncopied: clampUint32(m.Uncopied), Unsent: clampUint32(m.Unsent), CopyLagMs: ceilMillis(m.CopyLag),
		Problems: m.Problems, PlainPeers: m.PlainPeers, PolicyAgeMs: ceilMillis64(m.PolicyAge), Notes: m.Notes,
		LookupsFailing: m.LookupsFailing, CalendarWindows: m.CalendarWindows, AppliesQuotas: m.AppliesQuotas,
		ProblemDetails: messagesToProto(m.ProblemDetails), NoteDetails: messagesToProto(m.NoteDetails),
	}
	if offset := m.ClockOffset; offset != nil {
		out.ClockOffset = &adminv1.ClockOffset{MinMs: offset.Min.Milliseconds(), MaxMs: offset.Max.Milliseconds()}
	}
	if s := m.Stored; s != nil {
		out.StoredCounts = &adminv1.StoredCounts{AsOfUnixMs: s.AsOf.UnixMilli(), Partitions: clampUint32(s.Partitions)}
	}
	if x := m.XDS; x != nil {
		out.Xds = &adminv1.XdsStatus{
			Connected: x.Connected, SinceMs: floorMillis64(x.Since), Version: x.Version, Fingerprint: x.Fingerprint, FromMember: x.FromMember, Mistake: x.Mistake,
		}
	}
	if m.err != nil {
		out.Error = errorText(m.err)
		out.State = adminv1.NodeState_NODE_STATE_UNSPECIFIED
	}
	return out
}

func messagesToProto(messages []diagnosis.Message) (all []*adminv1.StatusMessage) {
	for _, m := range messages {
		all = append(all, &adminv1.StatusMessage{Code: m.Code, Text: m.Text, Gateway: m.Gateway})
	}
	return all
}

// errorText returns why a member did not answer, never "".
func errorText(err error) string {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	return cmp.Or(err.Error(), "no response")
}

var nodeStates = map[peer.NodeState]adminv1.NodeState{
	peer.Joining:  adminv1.NodeState_NODE_STATE_JOINING,
	peer.Serving:  adminv1.NodeState_NODE_STATE_SERVING,
	peer.Refusing: adminv1.NodeState_NODE_STATE_REFUSING,
	peer.Draining: adminv1.NodeState_NODE_STATE_DRAINING,
	peer.SetAside: adminv1.NodeState_NODE_STATE_SET_ASIDE,
}
