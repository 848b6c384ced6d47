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

// AdmitRelease lets nodes of the previous release join the cluster again.
func (s *service) AdmitRelease(_ context.Context, req *adminv1.AdmitReleaseRequest) (*adminv1.AdmitReleaseResponse, error) {
	switch err := s.Admit(req.GetRelease(), req.GetCancel()); {
	case errors.Is(err, peer.ErrOtherRelease):
		return nil, rpcerror.New(codes.InvalidArgument, contract.InvalidRequest, "the release "+err.Error())
	case err != nil:
		return nil, rpcerror.Unavailable(err.Error() + ". Check sluice status, and then try again")
	}
	return new(adminv1.AdmitReleaseResponse), nil
}
