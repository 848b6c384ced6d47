package peer

import (
	"context"
	"errors"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// ErrCannotAccept is wrapped by the errors that keep a cluster from accepting any counts until an
// operator acts.
var ErrCannotAccept = errors.New("the counts can't be accepted yet")

// AcceptCounts calls Config.AcceptOwnCounts of the named node, which may be this one.
func (t *Transport) AcceptCounts(ctx context.Context, name string) ([]limiter.PartitionID, error) {
	if name == t.Name {
		return t.AcceptOwnCounts(), nil
	}
	resp, err := peerv1.NewPeerCountsServiceClient(queryConn{t, name}).AcceptCounts(ctx, new(peerv1.AcceptCountsRequest))
	if err != nil {
		return nil, err
	}
	accepted := make([]limiter.PartitionID, len(resp.GetPartitions()))
	for i, p := range resp.GetPartitions() {
		accepted[i] = limiter.PartitionID(p)
	}
	return accepted, nil
}

// AcceptCounts is the other side of Transport.AcceptCounts.
func (s *service) AcceptCounts(context.Context, *peerv1.AcceptCountsRequest) (*peerv1.AcceptCountsResponse, error) {
	resp := new(peerv1.AcceptCountsResponse)
	for _, p := range s.transport.AcceptOwnCounts() {
		resp.Partitions = append(resp.Partitions, uint32(p))
	}
	return resp, nil
}
