package admin

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// AcceptCounts has all members accept their counts.
func (s *service) AcceptCounts(ctx context.Context, _ *adminv1.AcceptCountsRequest) (*adminv1.AcceptCountsResponse, error) {
	step, cancel := stepContext(ctx)
	defer cancel()
	switch err := s.Cluster.AcceptCounts(step); {
	case errors.Is(err, peer.ErrCannotAccept):
		return nil, rpcerror.New(codes.FailedPrecondition, contract.Conflict, err.Error())
	case err != nil:
		return nil, rpcerror.Unavailable(err.Error() + ". Check sluice status, and then try again")
	}
	return &adminv1.AcceptCountsResponse{Partitions: uint32(s.Partitions)}, nil
}
