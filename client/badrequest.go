package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client/internal/tierfield"
	"github.com/overten/sluice/limiter/contract"
)

// A wrong request must never pass as an outage: otherwise any caller of the API that can make a request fail would get past
// a client that fails open. While nodes answer, they judge a request. The functions of this file stand in for them when
// none has, so they cost a decided call nothing. What depends on the policy, such as whether a tier exists, only nodes know.

// The bounds of all nodes.
const (
	maxUnits       = tierfield.MaxUnits
	minTTL, maxTTL = time.Second, 10 * time.Minute
)

// refusal returns the error with which each node would refuse r, whatever its policy, or nil. validate must have accepted r. It
// looks for an empty key, a cost that is too large and a malformed tier.
func (r *CheckRequest) refusal() *Error {
	return cmp.Or(checkKey(r.Key), checkCost("/cost", r.Cost), checkTierText(r.tier()))
}

// refusal returns the error with which each node would refuse r, whatever its policy, or nil. validate must have accepted r.
// It looks for an empty key, a TTL or cost out of range, a malformed tier, and WithoutSlot with nothing to reserve.
func (r *AcquireRequest) refusal() *Error {
	if ttl := cmp.Or(r.TTL, DefaultTTL).Truncate(time.Millisecond); ttl < minTTL || ttl > maxTTL {
		return errTTL(r.TTL)
	}
	if r.WithoutSlot && r.Meters.isNone() && unitsOf(r.RequestCost, 0) == 0 {
		code := contract.ValidationError
		if r.RequestCost == nil {
			code = contract.InvalidRequest
		}
		return errField(code, "/request_cost", "must be at least 1 with WithoutSlot, unless there are Meters")
	}
	return cmp.Or(checkKey(r.Key), checkCost("/request_cost", r.RequestCost), checkTierText(tierText(r.Tier, r.Limits)))
}

// orWrongUsage returns the error for the caller of a release that was to settle cost, which may be nil, and used. That is err,
// the release's result, with one exception: if cost is too large or used is invalid, and err is nil or ErrUndecided, it is an
// error that names the wrong field and is ErrNotSettled (errors.Is).
func orWrongUsage(err error, cost *uint32, used Meters) error {
	wrong := cmp.Or(checkCost("/cost", cost), used.validate())
	if wrong == nil || err != nil && !errors.Is(err, ErrUndecided) {
		return err
	}
	wrong.cause, wrong.Message = ErrNotSettled, wrong.Message+"; what was reserved stays counted"
	return wrong
}

// checkKey returns an error if key is empty, else nil.
func checkKey(key string) *Error {
	if key == "" {
		return errField(contract.InvalidRequest, "/key", "is required")
	}
	return nil
}

// checkCost returns an error if there is a cost and it is too large, else nil. pointer is the JSON pointer of its field.
func checkCost(pointer string, cost *uint32) *Error {
	if units := unitsOf(cost, 0); units > maxUnits {
		return errField(contract.ValidationError, pointer, fmt.Sprintf("is %d, must be from 0 to %d", units, maxUnits))
	}
	return nil
}

// checkTierText returns an error if text, a message's field tier, is neither limits nor a name that a policy can have, else nil.
func checkTierText(text string) *Error {
	if code, problem := tierfield.Check(text); code != "" {
		return errField(code, "/tier", problem)
	}
	return nil
}

// isPrintable reports whether s has only printable ASCII.
func isPrintable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// grpc has no code of its own for a request that a proxy refuses, but these texts. Tests compare them with what it returns.
var (
	tooLarge = []string{"received from server: 413", "received from server: 414", "received from server: 431"}
	// These give no reason. If the call has a trace context, that may be the reason.
	badMetadata = []string{
		"received from server: 400", "error code: PROTOCOL_ERROR", "error code: COMPRESSION_ERROR", "error code: FRAME_SIZE_ERROR",
	}
)

// faultOfRequest tells a wrong request from a broken server: both have the status INTERNAL or UNKNOWN. e is the error of a
// unary call with ctx, not nil, whose field sent already says whether the call had a connection. If grpc or a proxy has
// refused the request's metadata or size, the result is a new error of errUnsendable, which no fail policy lets pass.
// Otherwise it is e.
func faultOfRequest(ctx context.Context, e *Error) *Error {
	if e.GRPC != codes.Internal && e.GRPC != codes.Unknown {
		return e
	}
	says := func(part string) bool { return strings.Contains(e.Message, part) }
	refusedByGRPC := e.GRPC == codes.Internal && !e.sent
	if refusedByGRPC || slices.ContainsFunc(tooLarge, says) || hasTrace(ctx) && slices.ContainsFunc(badMetadata, says) {
		return errUnsendable(e.Message)
	}
	return e
}

// errUnsendable returns the error of a request that grpc or HTTP/2 refuses for this reason, so that no node sees it.
func errUnsendable(reason string) *Error {
	return &Error{
		Code: contract.InvalidRequest, GRPC: codes.InvalidArgument, unsendable: true,
		Message: "the request cannot be sent; check its size and its gRPC metadata: " + reason,
	}
}
