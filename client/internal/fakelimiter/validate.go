package fakelimiter

import (
	"cmp"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client/internal/tierfield"
	"github.com/overten/sluice/internal/rpcerror"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The bounds of nodes.
const (
	minTTL, maxTTL = 1000, 600_000 // milliseconds
	maxCost        = tierfield.MaxUnits
)

// validateCheck returns the error with which a node refuses a check, or nil if it is valid.
func validateCheck(req *sluicev1.CheckRequest) error {
	switch {
	case req.GetKey() == "":
		return invalid(contract.InvalidRequest, "/key: is required")
	case req.GetCost() > maxCost:
		return invalid(contract.ValidationError, "/cost: is out of range")
	}
	return validateTier(req.GetTier())
}

// validateAcquire returns the error with which a node refuses the request for a run, or nil if it is valid.
func validateAcquire(req *sluicev1.AcquireRequest) error {
	switch {
	case req.GetKey() == "":
		return invalid(contract.InvalidRequest, "/key: is required")
	case req.GetRunId() == "":
		return invalid(contract.InvalidRequest, "/run_id: is required")
	case req.GetRequestCost() > maxCost:
		return invalid(contract.ValidationError, "/request_cost: is out of range")
	case req.GetWithoutSlot() && len(req.GetMeters()) == 0 && req.RequestCost == nil:
		return invalid(contract.InvalidRequest, "/request_cost: is required with without_slot")
	case req.GetWithoutSlot() && len(req.GetMeters()) == 0 && req.GetRequestCost() == 0:
		return invalid(contract.ValidationError, "/request_cost: must be at least 1 with without_slot")
	}
	return cmp.Or(validateTier(req.GetTier()), validateTTL(req.GetTtlMs()))
}

// validateTier returns the error with which a node refuses the field tier, or nil. It takes each name and all limits that some
// policy allows.
func validateTier(text string) error {
	if code, problem := tierfield.Check(text); code != "" {
		return invalid(code, "/tier: "+problem)
	}
	return nil
}

// validateTTL returns the error with which a node refuses a time to live in milliseconds, or nil.
func validateTTL(ms uint32) error {
	if ms < minTTL || ms > maxTTL {
		return invalid(contract.ValidationError, "/ttl_ms: is out of range")
	}
	return nil
}

// invalid returns the error of a request that is wrong, with the details that nodes add.
func invalid(code contract.Code, message string) error {
	return rpcerror.New(codes.InvalidArgument, code, message)
}
