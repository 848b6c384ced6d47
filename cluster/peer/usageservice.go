package peer

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// This file is the other side of the Transport's methods in usageclient.go.

var errTooManyItems = status.Errorf(codes.InvalidArgument, "a request may have at most %d items", MaxUsageItems)

func (s *service) ReadUsage(_ context.Context, req *peerv1.ReadUsageRequest) (*peerv1.ReadUsageResponse, error) {
	if len(req.GetQueries()) > MaxUsageItems {
		return nil, errTooManyItems
	}
	queries := make([]limiter.UsageQuery, len(req.GetQueries()))
	for i, m := range req.GetQueries() {
		var err error
		if queries[i], err = usageQueryOf(m); err != nil {
			return nil, err
		}
	}
	resp := new(peerv1.ReadUsageResponse)
	for _, r := range s.transport.Usage.ReadUsage(queries) {
		resp.Results = append(resp.Results, usageToProto(&r))
	}
	return resp, nil
}

func (s *service) SetUsage(ctx context.Context, req *peerv1.SetUsageRequest) (*peerv1.SetUsageResponse, error) {
	if len(req.GetUpdates()) > MaxUsageItems {
		return nil, errTooManyItems
	}
	updates := make([]limiter.UsageUpdate, len(req.GetUpdates()))
	for i, m := range req.GetUpdates() {
		key, err := keyOf(m.GetKey())
		if err != nil {
			return nil, err
		}
		zone, err := zoneOf(m.GetTimeZone())
		if err != nil {
			return nil, err
		}
		updates[i] = limiter.UsageUpdate{
			Key: key, Per: time.Duration(m.GetPerNs()), RenewsOn: int(m.GetRenewsOn()), Used: m.GetUsed(), Realign: m.GetRealign(), DryRun: m.GetDryRun(),
			Zone: zone,
		}
	}
	resp := new(peerv1.SetUsageResponse)
	for _, r := range s.transport.Usage.SetUsage(ctx, updates) {
		resp.Results = append(resp.Results, &peerv1.UsageChange{
			Failure: failureOf(r.Err), Before: r.Value.Before, End: uint32(r.Value.End), OldEnd: uint32(r.Value.OldEnd),
			EndAt: boundaryToProto(r.Value.EndAt), OldEndAt: boundaryToProto(r.Value.OldEndAt),
		})
	}
	return resp, nil
}

func (s *service) LateDisks(context.Context, *peerv1.LateDisksRequest) (*peerv1.LateDisksResponse, error) {
	late := s.transport.Usage.LateDisks()
	return &peerv1.LateDisksResponse{Missing: late.Missing, Offering: late.Offering}, nil
}
