package admin

import (
	"context"
	"errors"

	"github.com/overten/sluice/internal/rpcerror"
)

// field returns the field of a request that has this name, for errors.
func field(name string) rpcerror.Field { return rpcerror.Field{Name: name} }

// clusterError returns the error for a call of Cluster that failed with err, also with why this node is not ready. The operator may
// retry.
func (s *service) clusterError(err error) error {
	why := err.Error()
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		why = "the node that was asked did not answer in time"
	}
	if state := s.notReady(); state != "" {
		why += "; the node that was asked says: " + state
	}
	return rpcerror.Unavailable(why)
}
