package peer

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/overten/sluice/internal/timezone"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// ReadUsage calls ReadUsage of the named node, which may be this one.
func (t *Transport) ReadUsage(ctx context.Context, name string, queries []limiter.UsageQuery) []Result[limiter.KeyUsage] {
	if name == t.Name {
		return t.Usage.ReadUsage(queries)
	}
	req := &peerv1.ReadUsageRequest{Queries: make([]*peerv1.UsageQuery, len(queries))}
	for i, q := range queries {
		req.Queries[i] = usageQueryToProto(q)
	}
	resp, err := t.usageClient(name).ReadUsage(ctx, req, grpc.MaxCallRecvMsgSize(maxOperatorReply))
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
	resp, err := t.usageClient(name).SetUsage(ctx, req)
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
	m, err := t.usageClient(name).LateDisks(ctx, new(peerv1.LateDisksRequest))
	return LateDisks{Missing: m.GetMissing(), Offering: m.GetOffering()}, err
}

func (t *Transport) usageClient(name string) peerv1.PeerUsageServiceClient {
	return peerv1.NewPeerUsageServiceClient(queryConn{t, name})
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
