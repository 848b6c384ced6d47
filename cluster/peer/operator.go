package peer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// operatorClient returns a client for questions to the node of that name. For this node itself it returns nil and no
// error: the caller then asks t.Handler. It returns an error if this node has no stream for calls to the other one. The
// client uses the connection of that stream, and is of no use when the stream has ended. Neither t.mu nor a node's mu
// may be held.
func (t *Transport) operatorClient(name string) (peerv1.PeerServiceClient, error) {
	if name == t.Name {
		return nil, nil
	}
	conn, err := t.operatorConn(name)
	if err != nil {
		return nil, err
	}
	return peerv1.NewPeerServiceClient(conn), nil
}

// operatorConn returns the connection of the stream for calls to another node.
func (t *Transport) operatorConn(name string) (*grpc.ClientConn, error) {
	at := ""
	if n := t.findNode(name); n != nil {
		n.mu.Lock()
		conn, addr := n.callConn, n.addr
		n.mu.Unlock()
		if conn != nil {
			return conn, nil
		}
		if addr != "" {
			at = " at " + addr
		}
	}
	return nil, fmt.Errorf("there is no connection to %s%s", name, at)
}

// Status asks the node of that name, which may be this one, for its state. It blocks until the answer has come or ctx
// ends. It returns an error at once if this node is not connected to the other one.
func (t *Transport) Status(ctx context.Context, name string) (NodeStatus, error) {
	c, err := t.operatorClient(name)
	switch {
	case err != nil:
		return NodeStatus{}, err
	case c == nil:
		return t.Handler.Status(), nil
	}
	m, err := c.Status(ctx, new(peerv1.StatusRequest))
	if err != nil {
		return NodeStatus{}, errorFromStatus(name, err)
	}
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
	return s, nil
}

// Status returns the state of this node. Another node calls it through Transport.Status.
func (s *service) Status(context.Context, *peerv1.StatusRequest) (*peerv1.StatusResponse, error) {
	n := s.transport.Handler.Status()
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
	return m, nil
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

// Inspect asks the node of that name, which may be this one, what it knows of a key, and blocks until the answer has come or ctx
// ends. It returns an error at once without a connection to that node, and one that wraps limiter.ErrUndecided if that node does
// not hold the key's partition. For a key without history and leases it returns no error, and Found is false.
//
// tier names the tier that Exactness in the result is for, as limiter.Tier.Ref returns it; with "" Exactness is 0.
// The instants in the result are by this node's clock, and Age in the result tells how long ago they were.
func (t *Transport) Inspect(ctx context.Context, name string, key limiter.Key, tier string) (KeyStatus, error) {
	c, err := t.operatorClient(name)
	switch {
	case err != nil:
		return KeyStatus{}, err
	case c == nil:
		return t.Handler.Inspect(ctx, key, tier)
	}
	m, err := c.Inspect(ctx, &peerv1.InspectRequest{Key: keyToProto(key), Tier: tier}, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	if err != nil {
		return KeyStatus{}, errorFromStatus(name, err)
	}
	now := t.Clock()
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
	return k, nil
}

// Inspect returns what this node knows of a key, whose partition it must hold. Another node calls it through
// Transport.Inspect. Instants are sent as ages, as the clocks of the two nodes differ.
func (s *service) Inspect(ctx context.Context, req *peerv1.InspectRequest) (*peerv1.InspectResponse, error) {
	key, err := keyOf(req.GetKey())
	if err != nil {
		return nil, err
	}
	k, err := s.transport.Handler.Inspect(ctx, key, req.GetTier())
	if err != nil {
		return nil, errorToStatus(err)
	}
	m := &peerv1.InspectResponse{
		Node: k.Node, Partition: uint32(k.Partition), Generation: k.Generation, Copies: k.Copies,
		Permitted: k.Permitted, Exactness: uint32(k.Exactness), Found: k.Found,
		HorizonNs: nonNegativeNanos(k.State.Horizon), Tombstones: uint32(k.State.Tombstones), Reserved: k.State.Reserved,
	}
	age := k.Age
	if age == nil {
		age = s.transport.Clock().Sub
	}
	for _, e := range k.State.History {
		m.History = append(m.History, &peerv1.Entry{AgeNs: int64(age(e.At)), Units: e.Units})
	}
	for i := range k.State.Leases {
		l := &k.State.Leases[i]
		hi, lo := l.Run.Words()
		m.Leases = append(m.Leases, &peerv1.Lease{
			Key: keyToProto(key), RunHi: hi, RunLo: lo, Nonce: l.Nonce, RunId: l.RunID, TaskId: l.TaskID, RequestId: l.RequestID,
			Tier: l.Tier, AgeNs: int64(age(l.Acquired)), LeftNs: -int64(age(l.Expiry)), Node: k.Node, Units: l.Taken.Units, NoSlot: l.NoSlot,
		})
	}
	return m, nil
}

// Leases asks the node of that name for up to maxLeases live leases: those of one key, or, if key is nil, those of all partitions
// that the node holds. It blocks until the answer has come or ctx ends. more reports whether there are others. If the node does
// not hold the key's partition, there are no leases, and no error. name may be this node's. Without a connection to that node,
// Leases fails at once.
func (t *Transport) Leases(ctx context.Context, name string, key *limiter.Key, maxLeases int) (leases []LeaseStatus, more bool, err error) {
	c, err := t.operatorClient(name)
	switch {
	case err != nil:
		return nil, false, err
	case c == nil:
		return t.Handler.Leases(ctx, key, maxLeases)
	}
	req := &peerv1.LeasesRequest{Most: uint32(min(max(maxLeases, 0), math.MaxInt32))}
	if key != nil {
		req.Key = keyToProto(*key)
	}
	m, err := c.Leases(ctx, req, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	if err != nil {
		return nil, false, errorFromStatus(name, err)
	}
	for _, l := range m.GetLeases() {
		key, err := keyOf(l.GetKey())
		if err != nil {
			return nil, false, errorFromStatus(name, err)
		}
		leases = append(leases, LeaseStatus{
			Node: l.GetNode(), Key: key, RunID: l.GetRunId(), TaskID: l.GetTaskId(), RequestID: l.GetRequestId(), Tier: l.GetTier(),
			Age: time.Duration(l.GetAgeNs()), Left: time.Duration(l.GetLeftNs()), Units: l.GetUnits(), NoSlot: l.GetNoSlot(),
		})
	}
	return leases, m.GetMore(), nil
}

// Leases returns up to req.Most live leases that this node holds: those of req.Key, or all if there is no key.
// Another node calls it through Transport.Leases.
func (s *service) Leases(ctx context.Context, req *peerv1.LeasesRequest) (*peerv1.LeasesResponse, error) {
	var key *limiter.Key
	if req.GetKey() != nil {
		k, err := keyOf(req.GetKey())
		if err != nil {
			return nil, err
		}
		key = &k
	}
	leases, more, err := s.transport.Handler.Leases(ctx, key, int(min(req.GetMost(), math.MaxInt32)))
	if err != nil {
		return nil, errorToStatus(err)
	}
	m := &peerv1.LeasesResponse{More: more}
	for i := range leases {
		l := &leases[i]
		m.Leases = append(m.Leases, &peerv1.Lease{
			Key: keyToProto(l.Key), RunId: l.RunID, TaskId: l.TaskID, RequestId: l.RequestID, Tier: l.Tier,
			AgeNs: int64(l.Age), LeftNs: int64(l.Left), Node: l.Node, Units: l.Units, NoSlot: l.NoSlot,
		})
	}
	return m, nil
}

// Reset makes the node of that name forget the history of a key; the key's leases stay. It blocks until the answer has come or
// ctx ends. found reports whether there was a history that still counted. The error wraps limiter.ErrUndecided if that node may
// not decide for the key's partition; nothing has changed then. If no answer came in time, the history may be forgotten or not.
// name may be this node's. Without a connection to that node, Reset fails at once.
func (t *Transport) Reset(ctx context.Context, name string, key limiter.Key) (found bool, err error) {
	c, err := t.operatorClient(name)
	switch {
	case err != nil:
		return false, err
	case c == nil:
		return t.Handler.Reset(ctx, key)
	}
	m, err := c.Reset(ctx, &peerv1.ResetRequest{Key: keyToProto(key)})
	if err != nil {
		return false, errorFromStatus(name, err)
	}
	return m.GetFound(), nil
}

// Reset makes this node forget the history of a key, whose partition it must hold; the key's leases stay. Another
// node calls it through Transport.Reset.
func (s *service) Reset(ctx context.Context, req *peerv1.ResetRequest) (*peerv1.ResetResponse, error) {
	key, err := keyOf(req.GetKey())
	if err != nil {
		return nil, err
	}
	found, err := s.transport.Handler.Reset(ctx, key)
	if err != nil {
		return nil, errorToStatus(err)
	}
	return &peerv1.ResetResponse{Found: found}, nil
}

// Limited asks the node of that name for up to maxKeys keys: those of which it has counted most lately. maxKeys must not be
// negative. Limited blocks until the answer has come or ctx ends. name may be this node's. It returns an error if there is no
// connection to the node.
func (t *Transport) Limited(ctx context.Context, name string, by Measure, maxKeys int) (LimitedKeys, error) {
	c, err := t.operatorClient(name)
	switch {
	case err != nil:
		return LimitedKeys{}, err
	case c == nil:
		return t.Handler.Limited(by, maxKeys), nil
	}
	req := &peerv1.LimitedRequest{Most: uint32(maxKeys), Requests: by == Requests, WouldDeny: by == WouldDeny}
	m, err := c.Limited(ctx, req, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	if err != nil {
		return LimitedKeys{}, errorFromStatus(name, err)
	}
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
	return all, nil
}

// Limited returns up to req.Most keys: those of which this node has counted most lately. Another node calls it
// through Transport.Limited.
func (s *service) Limited(_ context.Context, req *peerv1.LimitedRequest) (*peerv1.LimitedResponse, error) {
	by := Denials
	switch {
	case req.GetRequests():
		by = Requests
	case req.GetWouldDeny():
		by = WouldDeny
	}
	all := s.transport.Handler.Limited(by, int(min(req.GetMost(), math.MaxInt32)))
	m := &peerv1.LimitedResponse{OverNs: nonNegativeNanos(all.Over), Unseen: all.Unseen, Sampled: all.Sampled}
	for _, k := range all.Keys {
		hi, lo := k.ID.Words()
		m.Keys = append(m.Keys, &peerv1.LimitedKey{
			IdentityHi: hi, IdentityLo: lo, Tier: k.Tier, Denials: k.Count, Missing: k.Missing, SinceNs: nonNegativeNanos(k.Since),
			Sha256: hashToProto(k.SHA256), Partition: uint32(k.Partition), TierRef: k.TierRef, LastNs: nonNegativeNanos(k.Last),
			Quota: k.Quota.String(),
		})
	}
	return m, nil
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

// errorToStatus returns the gRPC status for err, an error of the Handler, to be sent to the node that asked.
// errorFromStatus turns it back there: into an error that wraps limiter.ErrUndecided if err does, otherwise into one
// that has only the text of err.
func errorToStatus(err error) error {
	if errors.Is(err, limiter.ErrUndecided) {
		return status.Error(codes.Aborted, err.Error())
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unknown, truncate(err.Error()))
}

// errorFromStatus returns the error for the caller of a question to the node of that name. err is the gRPC status with
// which the question failed, and must not be nil. The result wraps limiter.ErrUndecided, context.DeadlineExceeded or
// context.Canceled if that was the reason; of any other error it has only the text.
func errorFromStatus(name string, err error) error {
	s := status.Convert(err)
	switch s.Code() {
	case codes.Aborted:
		return fmt.Errorf("node %q: %w", name, limiter.ErrUndecided)
	case codes.DeadlineExceeded:
		return fmt.Errorf("node %q: %w", name, context.DeadlineExceeded)
	case codes.Canceled:
		return fmt.Errorf("node %q: %w", name, context.Canceled)
	}
	return fmt.Errorf("node %q: %s", name, s.Message())
}
