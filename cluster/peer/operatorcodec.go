package peer

import (
	"math"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file converts the results of an operator's queries to and from protobuf messages.

func nodeStatusOf(m *peerv1.StatusResponse) NodeStatus {
	s := NodeStatus{
		Name: m.GetName(), Boot: m.GetBoot(), Version: m.GetVersion(), State: NodeState(m.GetState()),
		GRPC: m.GetGrpc(), Peer: m.GetPeer(), Admin: m.GetAdmin(), Uptime: clampDuration(m.GetUptimeNs()),
		View: m.GetView(), Members: int(m.GetMembers()), Policy: m.GetPolicy(), Keys: int(m.GetKeys()),
		Owned: int(m.GetOwned()), Held: int(m.GetHeld()), Waiting: int(m.GetWaiting()), Copies: int(m.GetCopies()),
		Uncopied: int(m.GetUncopied()), Unsent: int(m.GetUnsent()), CopyLag: clampDuration(m.GetCopyLagNs()),
		Problems: m.GetProblems(), PlainPeers: m.GetPlainPeers(), PolicyAge: clampDuration(m.GetPolicyAgeNs()), Notes: m.GetNotes(),
		LookupsFailing: m.GetLookupsFailing(),
		AppliesQuotas:  m.GetAppliesQuotas(),
		XDS:            xdsStatusOf(m.GetXds()),
		Stored:         storedCountsOf(m.GetStoredCounts()),

		CalendarWindows: m.GetCalendarWindows(),
		ProblemDetails:  messagesOf(m.GetProblemDetails()), NoteDetails: messagesOf(m.GetNoteDetails()),
	}
	if m.GetWallUnixMs() != 0 {
		s.Wall = time.UnixMilli(m.GetWallUnixMs())
	}
	for _, f := range m.GetFormer() {
		s.Former = append(s.Former, Former{Name: f.GetName(), GRPC: f.GetGrpc(), Gone: clampDuration(f.GetGoneNs()), Left: f.GetLeft()})
	}
	return s
}

func nodeStatusToProto(n NodeStatus) *peerv1.StatusResponse {
	m := &peerv1.StatusResponse{
		Name: n.Name, Boot: n.Boot, Version: n.Version, State: string(n.State),
		Grpc: n.GRPC, Peer: n.Peer, Admin: n.Admin, UptimeNs: nonNegativeNanos(n.Uptime),
		View: n.View, Members: uint32(n.Members), Policy: n.Policy, Keys: uint64(n.Keys),
		Owned: uint32(n.Owned), Held: uint32(n.Held), Waiting: uint32(n.Waiting), Copies: uint32(n.Copies),
		Uncopied: uint32(n.Uncopied), Unsent: uint32(n.Unsent), CopyLagNs: nonNegativeNanos(n.CopyLag),
		Problems: n.Problems, PlainPeers: n.PlainPeers, PolicyAgeNs: nonNegativeNanos(n.PolicyAge), Notes: n.Notes,
		LookupsFailing: n.LookupsFailing,
		AppliesQuotas:  n.AppliesQuotas,
		Xds:            n.XDS.toProto(),
		StoredCounts:   n.Stored.toProto(),

		CalendarWindows: n.CalendarWindows,
		ProblemDetails:  messagesToProto(n.ProblemDetails), NoteDetails: messagesToProto(n.NoteDetails),
	}
	if !n.Wall.IsZero() {
		m.WallUnixMs = n.Wall.UnixMilli()
	}
	for _, f := range n.Former {
		m.Former = append(m.Former, &peerv1.FormerMember{Name: f.Name, Grpc: f.GRPC, GoneNs: nonNegativeNanos(f.Gone), Left: f.Left})
	}
	return m
}

func messagesOf(messages []*peerv1.StatusMessage) (all []diagnosis.Message) {
	for _, m := range messages {
		all = append(all, diagnosis.Message{Code: m.GetCode(), Text: m.GetText(), Gateway: m.GetGateway()})
	}
	return all
}

func messagesToProto(messages []diagnosis.Message) (all []*peerv1.StatusMessage) {
	for _, m := range messages {
		all = append(all, &peerv1.StatusMessage{Code: m.Code, Text: m.Text, Gateway: m.Gateway})
	}
	return all
}

// keyStatusOf turns the ages in m into instants before now.
func keyStatusOf(m *peerv1.InspectResponse, now limiter.Instant) KeyStatus {
	k := KeyStatus{
		Node: m.GetNode(), Partition: limiter.PartitionID(m.GetPartition()), Generation: m.GetGeneration(), Copies: m.GetCopies(),
		Permitted: m.GetPermitted(), Exactness: limiter.Exactness(min(m.GetExactness(), math.MaxUint8)), Found: m.GetFound(),
		State: limiter.KeyState{Horizon: clampDuration(m.GetHorizonNs()), Tombstones: int(m.GetTombstones()), Reserved: m.GetReserved()},
		Age:   now.Sub,
	}
	for _, e := range m.GetHistory() {
		k.State.History = append(k.State.History, limiter.Entry{At: now.Add(-time.Duration(e.GetAgeNs())), Units: e.GetUnits()})
	}
	for _, l := range m.GetLeases() {
		k.State.Leases = append(k.State.Leases, limiter.Lease{
			Run: limiter.RunHashOf(l.GetRunHi(), l.GetRunLo()), RunID: l.GetRunId(), TaskID: l.GetTaskId(), RequestID: l.GetRequestId(),
			Tier: l.GetTier(), Nonce: l.GetNonce(), Taken: limiter.Taken{Units: l.GetUnits()}, NoSlot: l.GetNoSlot(),
			Acquired: now.Add(-time.Duration(l.GetAgeNs())), Expiry: now.Add(time.Duration(l.GetLeftNs())),
		})
	}
	return k
}

// keyStatusToProto sends instants as ages, because the nodes' clocks differ.
func keyStatusToProto(key limiter.Key, k KeyStatus) *peerv1.InspectResponse {
	m := &peerv1.InspectResponse{
		Node: k.Node, Partition: uint32(k.Partition), Generation: k.Generation, Copies: k.Copies,
		Permitted: k.Permitted, Exactness: uint32(k.Exactness), Found: k.Found,
		HorizonNs: nonNegativeNanos(k.State.Horizon), Tombstones: uint32(k.State.Tombstones), Reserved: k.State.Reserved,
	}
	for _, e := range k.State.History {
		m.History = append(m.History, &peerv1.Entry{AgeNs: int64(k.Age(e.At)), Units: e.Units})
	}
	for i := range k.State.Leases {
		l := &k.State.Leases[i]
		hi, lo := l.Run.Words()
		m.Leases = append(m.Leases, &peerv1.Lease{
			Key: keyToProto(key), RunHi: hi, RunLo: lo, Nonce: l.Nonce, RunId: l.RunID, TaskId: l.TaskID, RequestId: l.RequestID,
			Tier: l.Tier, AgeNs: int64(k.Age(l.Acquired)), LeftNs: -int64(k.Age(l.Expiry)), Node: k.Node, Units: l.Taken.Units, NoSlot: l.NoSlot,
		})
	}
	return m
}

func limitedKeysOf(m *peerv1.LimitedResponse) LimitedKeys {
	all := LimitedKeys{Over: clampDuration(m.GetOverNs()), Unseen: m.GetUnseen(), Sampled: m.GetSampled()}
	for _, k := range m.GetKeys() {
		key := LimitedKey{
			ID: limiter.IdentityOf(k.GetIdentityHi(), k.GetIdentityLo()), Tier: k.GetTier(),
			Partition: limiter.PartitionID(min(k.GetPartition(), math.MaxUint16)), TierRef: k.GetTierRef(), Quota: quotaOf(k.GetQuota()),
			Count: k.GetDenials(), Missing: k.GetMissing(), Since: clampDuration(k.GetSinceNs()), Last: clampDuration(k.GetLastNs()),
		}
		copy(key.SHA256[:], k.GetSha256())
		all.Keys = append(all.Keys, key)
	}
	return all
}

func limitedKeysToProto(all LimitedKeys) *peerv1.LimitedResponse {
	m := &peerv1.LimitedResponse{OverNs: nonNegativeNanos(all.Over), Unseen: all.Unseen, Sampled: all.Sampled}
	for _, k := range all.Keys {
		hi, lo := k.ID.Words()
		m.Keys = append(m.Keys, &peerv1.LimitedKey{
			IdentityHi: hi, IdentityLo: lo, Tier: k.Tier, Denials: k.Count, Missing: k.Missing, SinceNs: nonNegativeNanos(k.Since),
			Sha256: hashToProto(k.SHA256), Partition: uint32(k.Partition), TierRef: k.TierRef, LastNs: nonNegativeNanos(k.Last),
			Quota: k.Quota.String(),
		})
	}
	return m
}

// keyToProto returns the message that names k.
func keyToProto(k limiter.Key) *peerv1.Key {
	hi, lo := k.ID.Words()
	return &peerv1.Key{Partition: uint32(k.Partition), IdentityHi: hi, IdentityLo: lo}
}

// keyOf returns the key that m names. If m is nil or not valid it returns a gRPC status, for whoever sent m. It does not
// check whether the cluster has that partition: the Handler does.
func keyOf(m *peerv1.Key) (limiter.Key, error) {
	if m == nil || m.GetPartition() > math.MaxUint16 {
		return limiter.Key{}, status.Error(codes.InvalidArgument, "key is missing, or key.partition above 65535")
	}
	return limiter.Key{
		Partition: limiter.PartitionID(m.GetPartition()), ID: limiter.IdentityOf(m.GetIdentityHi(), m.GetIdentityLo()),
	}, nil
}
