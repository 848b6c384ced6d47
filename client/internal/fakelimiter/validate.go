package fakelimiter

import (
	"cmp"

	"github.com/overten/sluice/client/internal/tierfield"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The bounds of nodes.
const (
	minTTL, maxTTL = 1000, 600_000 // milliseconds
	maxCost        = tierfield.MaxUnits
)

// validateCheck returns the error with which a node refuses a check, or nil if it is valid. at is
// the place of the check in its request, here and in the functions below.
func validateCheck(req *sluicev1.CheckRequest, at rpcerror.Field) error {
	switch {
	case req.GetKey() == "":
		return at.Named("key").Invalid("is required")
	case req.GetCost() > maxCost:
		return at.Named("cost").OutOfRange("is out of range")
	}
	return validateTier(req.GetTier(), at)
}

// validateAcquire returns the error with which a node refuses the request for a run, or nil if it is valid.
func validateAcquire(req *sluicev1.AcquireRequest, at rpcerror.Field) error {
	switch {
	case req.GetKey() == "":
		return at.Named("key").Invalid("is required")
	case req.GetRunId() == "":
		return at.Named("run_id").Invalid("is required")
	case req.GetRequestCost() > maxCost:
		return at.Named("request_cost").OutOfRange("is out of range")
	case req.GetWithoutSlot() && len(req.GetMeters()) == 0 && req.RequestCost == nil:
		return at.Named("request_cost").Invalid("is required with without_slot")
	case req.GetWithoutSlot() && len(req.GetMeters()) == 0 && req.GetRequestCost() == 0:
		return at.Named("request_cost").OutOfRange("must be at least 1 with without_slot")
	}
	return cmp.Or(validateTier(req.GetTier(), at), validateTTL(req.GetTtlMs(), at))
}

// validateTier returns the error with which a node refuses the field tier, or nil. It takes each name and all limits that some
// policy allows.
func validateTier(text string, at rpcerror.Field) error {
	switch code, problem := tierfield.Check(text); code {
	case contract.InvalidRequest:
		return at.Named("tier").Invalid(problem)
	case contract.ValidationError:
		return at.Named("tier").OutOfRange("%s", problem)
	}
	return nil
}

// validateTTL returns the error with which a node refuses a time to live in milliseconds, or nil.
func validateTTL(ms uint32, at rpcerror.Field) error {
	if ms < minTTL || ms > maxTTL {
		return at.Named("ttl_ms").OutOfRange("is out of range")
	}
	return nil
}
