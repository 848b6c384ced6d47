package admin

import (
	"context"
	"errors"

	"github.com/overten/sluice/proto/rpcerror"
)

// field returns the field of a request that has this name, for errors.
func field(name string) rpcerror.Field { return rpcerror.Field{Name: name} }

// clusterError returns the gRPC error Unavailable for a call of Cluster that failed with err, which must not be nil. The text
// also says why this node is not ready, if it is not. The operator may retry.
func (s *service) clusterError(err error) error {
	why := err.Error()
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		why = "the node did not respond in time"
	}
	if state := s.NotReady(); state != "" {
		why += ". The node that you called reports: " + state
	}
	return rpcerror.Unavailable(why)
}
