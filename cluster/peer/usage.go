package peer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// MaxUsageItems is how many queries or updates one request may have.
const MaxUsageItems = 1000

// Errors about reading and setting usage.
var (
	ErrAwaitsDisk  = errors.New("stored counts that are still missing would be added to the new ones")
	ErrUnconfirmed = errors.New("the count may not have reached its replica: set it again")
)

// A Result is the outcome for one item of a request. Value is valid if Err is nil.
type Result[T any] struct {
	Value T
	Err   error
}

// Failed returns n results with the error err.
func Failed[T any](n int, err error) []Result[T] {
	results := make([]Result[T], n)
	for i := range results {
		results[i].Err = err
	}
	return results
}

// LateDisks says which stored counts may still be merged into those of the cluster.
type LateDisks struct {
	Missing  []string // nodes that have not started, and whose disks may have counts of this node's partitions
	Offering bool     // this node's disk has counts that their holders have not confirmed yet
}

// A UsageHandler reads and sets the usage of keys that this node holds. It returns one result for
// each item. An item of a partition for which it may not decide gets limiter.ErrUndecided.
type UsageHandler interface {
	ReadUsage(queries []limiter.UsageQuery) []Result[limiter.KeyUsage]
	// SetUsage blocks until the copies have the new counts. Those that they lack when ctx ends get
	// ErrUnconfirmed.
	SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []Result[limiter.UsageChange]
	LateDisks() LateDisks
}

// ReadUsage calls ReadUsage of the named node, which may be this one.
func (t *Transport) ReadUsage(ctx context.Context, name string, queries []limiter.UsageQuery) []Result[limiter.KeyUsage] {
	if name == t.Name {
		return t.Usage.ReadUsage(queries)
	}
	req := &peerv1.ReadUsageRequest{Queries: make([]*peerv1.UsageQuery, len(queries))}
	for i, q := range queries {
		req.Queries[i] = usageQueryToProto(q)
	}
	resp, err := callUsage(t, name, func(c peerv1.PeerUsageServiceClient) (*peerv1.ReadUsageResponse, error) {
		return c.ReadUsage(ctx, req, grpc.MaxCallRecvMsgSize(maxOperatorReply))
	})
	return resultsOf(len(queries), resp.GetResults(), err, func(i int, m *peerv1.KeyUsage) (limiter.KeyUsage, error) {
		if len(m.GetCounts()) != 1+len(queries[i].Tier.Meters()) {
			return limiter.KeyUsage{}, errInvalidItem
		}
		return usageOf(m), nil
	})
}

// SetUsage calls SetUsage of the named node, which may be this one.
func (t *Transport) SetUsage(ctx context.Context, name string, updates []limiter.UsageUpdate) []Result[limiter.UsageChange] {
	if name == t.Name {
		return t.Usage.SetUsage(ctx, updates)
	}
	req := &peerv1.SetUsageRequest{Updates: make([]*peerv1.UsageUpdate, len(updates))}
	for i, u := range updates {
		req.Updates[i] = &peerv1.UsageUpdate{
			Key: keyToProto(u.Key), PerNs: int64(u.Per), RenewsOn: uint32(u.RenewsOn), Used: u.Used, Realign: u.Realign, DryRun: u.DryRun,
			TimeZone: timezone.Name(u.Zone),
		}
	}
	resp, err := callUsage(t, name, func(c peerv1.PeerUsageServiceClient) (*peerv1.SetUsageResponse, error) { return c.SetUsage(ctx, req) })
	return resultsOf(len(updates), resp.GetResults(), err, func(_ int, m *peerv1.UsageChange) (limiter.UsageChange, error) {
		return limiter.UsageChange{
			Before: m.GetBefore(), End: limiter.Date(m.GetEnd()), OldEnd: limiter.Date(m.GetOldEnd()),
			EndAt: boundaryOf(m.GetEndAt()), OldEndAt: boundaryOf(m.GetOldEndAt()),
		}, nil
	})
}

// LateDisks calls LateDisks of the named node, which may be this one.
func (t *Transport) LateDisks(ctx context.Context, name string) (LateDisks, error) {
	if name == t.Name {
		return t.Usage.LateDisks(), nil
	}
	m, err := callUsage(t, name, func(c peerv1.PeerUsageServiceClient) (*peerv1.LateDisksResponse, error) {
		return c.LateDisks(ctx, new(peerv1.LateDisksRequest))
	})
	return LateDisks{Missing: m.GetMissing(), Offering: m.GetOffering()}, err
}

// callUsage calls another node.
func callUsage[M any](t *Transport, name string, call func(peerv1.PeerUsageServiceClient) (*M, error)) (*M, error) {
	conn, err := t.operatorConn(name)
	if err != nil {
		return nil, err
	}
	m, err := call(peerv1.NewPeerUsageServiceClient(conn))
	if err != nil {
		return nil, errorFromStatus(name, err)
	}
	return m, nil
}

// resultsOf decodes the results of a call with n items. If the call has failed with err, all get that.
func resultsOf[M interface{ GetFailure() peerv1.UsageFailure }, T any](n int, messages []M, err error, decode func(int, M) (T, error)) []Result[T] {
	if err == nil && len(messages) != n {
		err = fmt.Errorf("the holder sent %d results for %d items", len(messages), n)
	}
	if err != nil {
		return Failed[T](n, err)
	}
	results := make([]Result[T], n)
	for i, m := range messages {
		if r := &results[i]; m.GetFailure() == peerv1.UsageFailure_USAGE_FAILURE_UNSPECIFIED {
			r.Value, r.Err = decode(i, m)
		} else {
			r.Err = errorOfFailure(m.GetFailure())
		}
	}
	return results
}

// usageService is the other side of the Transport's methods in this file.
type usageService struct {
	peerv1.UnimplementedPeerUsageServiceServer
	handler UsageHandler
}

var errTooManyItems = status.Errorf(codes.InvalidArgument, "a request may have at most %d items", MaxUsageItems)

func (s *usageService) ReadUsage(_ context.Context, req *peerv1.ReadUsageRequest) (*peerv1.ReadUsageResponse, error) {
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
	for _, r := range s.handler.ReadUsage(queries) {
		resp.Results = append(resp.Results, usageToProto(&r))
	}
	return resp, nil
}

func (s *usageService) SetUsage(ctx context.Context, req *peerv1.SetUsageRequest) (*peerv1.SetUsageResponse, error) {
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
	for _, r := range s.handler.SetUsage(ctx, updates) {
		resp.Results = append(resp.Results, &peerv1.UsageChange{
			Failure: failureOf(r.Err), Before: r.Value.Before, End: uint32(r.Value.End), OldEnd: uint32(r.Value.OldEnd),
			EndAt: boundaryToProto(r.Value.EndAt), OldEndAt: boundaryToProto(r.Value.OldEndAt),
		})
	}
	return resp, nil
}

func (s *usageService) LateDisks(context.Context, *peerv1.LateDisksRequest) (*peerv1.LateDisksResponse, error) {
	late := s.handler.LateDisks()
	return &peerv1.LateDisksResponse{Missing: late.Missing, Offering: late.Offering}, nil
}
