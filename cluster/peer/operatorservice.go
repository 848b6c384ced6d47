package peer

import (
	"context"
	"errors"
	"math"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file serves the operator's queries that other nodes send: see operatorclient.go.

// Status returns the state of this node.
func (s *service) Status(context.Context, *peerv1.StatusRequest) (*peerv1.StatusResponse, error) {
	return nodeStatusToProto(s.transport.Handler.Status()), nil
}

// Inspect returns what this node knows of a key, whose partition it must hold.
func (s *service) Inspect(ctx context.Context, req *peerv1.InspectRequest) (*peerv1.InspectResponse, error) {
	key, err := keyOf(req.GetKey())
	if err != nil {
		return nil, err
	}
	k, err := s.transport.Handler.Inspect(ctx, key, req.GetTier())
	if err != nil {
		return nil, errorToStatus(err)
	}
	return keyStatusToProto(key, k), nil
}

// Leases returns up to req.Most live leases that this node holds: those of req.Key, or all if there is no key.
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

// Reset makes this node forget the history of a key, whose partition it must hold; the key's leases stay.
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

// Limited returns up to req.Most keys: those of which this node has counted most lately.
func (s *service) Limited(_ context.Context, req *peerv1.LimitedRequest) (*peerv1.LimitedResponse, error) {
	by := Denials
	switch {
	case req.GetRequests():
		by = Requests
	case req.GetWouldDeny():
		by = WouldDeny
	}
	all := s.transport.Handler.Limited(by, int(min(req.GetMost(), math.MaxInt32)))
	return limitedKeysToProto(all), nil
}

// Find returns the keys that match req.
func (s *service) Find(_ context.Context, req *peerv1.FindRequest) (*peerv1.FindResponse, error) {
	q, err := queryOf(req)
	if err != nil {
		return nil, err
	}
	resp := new(peerv1.FindResponse)
	for _, k := range s.transport.Handler.Find(q) {
		resp.Keys = append(resp.Keys, &peerv1.FoundKey{Key: keyToProto(k.Key), Sha256: hashToProto(k.SHA256), Answer: cachedAnswerToProto(k.Answer)})
	}
	return resp, nil
}

// Forget makes this node forget a former member.
func (s *service) Forget(_ context.Context, req *peerv1.ForgetRequest) (*peerv1.ForgetResponse, error) {
	known, err := s.transport.ForgetMember(req.GetName())
	if err != nil {
		return nil, errorToStatus(err)
	}
	return &peerv1.ForgetResponse{Known: known}, nil
}

// EnvoyRules returns the rules that this node has by xDS.
func (s *service) EnvoyRules(_ context.Context, req *peerv1.EnvoyRulesRequest) (*peerv1.EnvoyRulesResponse, error) {
	m := new(peerv1.EnvoyRulesResponse)
	if own := s.transport.OwnEnvoyRules; own != nil {
		m.Response = own(req.GetNodeId())
	}
	return m, nil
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
