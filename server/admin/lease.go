package admin

import (
	"context"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Numbers of leases in one response.
const (
	defaultLeases = 1_000 // if the request has no limit
	maxLeases     = 10_000
)

// ListLeases returns live leases, the oldest first: those of one key, or of all keys if the request has none. If there
// are more than the limit, which of them are returned is not defined. A limit of 0 means defaultLeases, and one above maxLeases
// is an error. It blocks while it asks other nodes.
func (s *service) ListLeases(ctx context.Context, req *adminv1.ListLeasesRequest) (*adminv1.ListLeasesResponse, error) {
	limit := int(req.GetLimit())
	switch {
	case limit > maxLeases:
		return nil, field("limit").OutOfRange("is %d, must be from 0 to %d", limit, maxLeases)
	case limit == 0:
		limit = defaultLeases
	}
	names := s.names.Load()
	var of *limiter.Key
	if req.Key != nil {
		whose := &adminv1.InspectRequest{Key: req.GetKey()}
		key, err := s.subjectOf(ctx, names, whose)
		if err != nil {
			return nil, err
		}
		of = new(names.countedKey(key, s.keyStanding(ctx, names, key, whose).Resolution))
	}
	leases, more, err := s.Cluster.Leases(ctx, of, limit)
	if err != nil {
		return nil, s.clusterError(err)
	}
	resp := &adminv1.ListLeasesResponse{More: more}
	var found map[limiter.Identity]subject
	if (names.policy.NamesKeys() || names.looksUp()) && len(leases) > 0 {
		q := peer.Query{SearchCache: names.looksUp()}
		for _, l := range leases {
			q.Keys = append(q.Keys, l.Key)
		}
		found, _ = s.find(ctx, names, q) // without a node's answer some leases have no name
	}
	for _, l := range leases {
		lease, of := leaseProto(l), names.of(l.Key, found[l.Key.ID].sha256)
		if found[l.Key.ID].lookedUp {
			of = found[l.Key.ID]
		}
		lease.Name, lease.Organization = of.name, of.organization
		resp.Leases = append(resp.Leases, lease)
	}
	sortLeases(resp.Leases)
	return resp, nil
}

func leaseProto(l peer.LeaseStatus) *adminv1.Lease {
	return &adminv1.Lease{
		RunId: l.RunID, TaskId: l.TaskID, RequestId: l.RequestID, Tier: l.Tier,
		AgeMs: floorMillis64(l.Age), ExpiresInMs: ceilMillis(l.Left), Identity: l.Key.ID.String(), Holder: l.Node,
		RequestCost: l.Units, WithoutSlot: l.NoSlot,
	}
}
