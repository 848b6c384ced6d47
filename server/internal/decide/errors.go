package decide

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
)

// unresolved turns err, an error of Policy.Resolve, into the error for the caller, which names the field tier or key of the item
// at. It never returns nil.
func unresolved(err error, at rpcerror.Field) error {
	var limits *policy.CallLimitsError
	switch at = at.Named("tier"); {
	case errors.Is(err, policy.ErrUnknownOrganization):
		return at.Named("key").Invalid("is the name of no organization in the policy")
	case errors.Is(err, policy.ErrNoTier):
		return at.Invalid("is required, as the policy has no default tier")
	case !errors.As(err, &limits):
		return at.Invalid("no such tier")
	case limits.OutOfRange:
		return at.OutOfRange("%s", limits.Text)
	}
	return at.Invalid(limits.Text)
}

// costOf validates the cost in the field name of the item at.
func costOf(cost uint32, at rpcerror.Field, name string) (limiter.Cost, error) {
	if limiter.Cost(cost) > limiter.MaxCost {
		return 0, at.Named(name).OutOfRange("is %d, must be from 0 to %d", cost, limiter.MaxCost)
	}
	return limiter.Cost(cost), nil
}

// errorOf returns the gRPC error for an item for which the cluster's answer a has no decision. a must be Undecided or Unknown, or
// have an Err. place is the item's index in the call. For Undecided the error has what this node knows of the cause. The caller
// counts and logs the failure.
func (c *Call) errorOf(a *peer.Answer, place int) error {
	switch {
	case a.Undecided:
		text := "no node decided within the deadline"
		if why := c.service.WhyUndecided(); why != "" {
			text += "; the node that was asked says: " + why
		} else if cause := c.whyLate(); c.list == "" && cause != admission.Admitted {
			return c.reject(cause)
		}
		return rpcerror.Unavailable(text)
	case a.Unknown:
		return rpcerror.Unavailable("the key's leader did not respond, so the call may or may not have counted")
	case errors.Is(a.Err, peer.ErrOverloaded) && c.request != nil: // else an earlier step may have counted
		return c.reject(admission.Leader)
	case errors.Is(a.Err, limiter.ErrConflict):
		return c.field(place).Named("run_id").Conflict(limiter.ErrConflict.Error())
	case errors.Is(a.Err, limiter.ErrGone):
		return rpcerror.New(codes.FailedPrecondition, contract.Gone, limiter.ErrGone.Error())
	}
	return rpcerror.Unavailable(a.Err.Error())
}

// expired returns the error for a call whose caller waits no longer. Of a batch a part may have been decided.
func (c *Call) expired(batch bool) error {
	if cause := c.whyLate(); c.list == "" && cause != admission.Admitted {
		return c.reject(cause)
	}
	if batch {
		return rpcerror.Unavailable("the call ended before all of it was decided")
	}
	if errors.Is(c.ctx.Err(), context.Canceled) {
		return rpcerror.Unavailable("the call was canceled before it was decided")
	}
	return rpcerror.Unavailable("the call's deadline had passed before it was decided")
}

// paused returns the error for a decision that came after its permit, when another node may have decided already.
func paused() error { return rpcerror.Unavailable("the node was paused while it decided") }

// Stale returns the error for a call that became too old during a pause of the node.
func Stale() error { return rpcerror.Unavailable("the node was paused: nothing was decided") }

func leaseNotFound() error {
	return rpcerror.New(codes.NotFound, contract.NotFound, "there is no such lease")
}
