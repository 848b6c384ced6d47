package rpcerror

import (
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"

	"github.com/overten/sluice/limiter/contract"
)

// The entry in ErrorInfo.Metadata that marks a rejection by an overloaded node.
const causeKey, causeOverloaded = "cause", "overloaded"

// Overloaded returns the error for a call that a node rejected because it could not respond in
// time. Nothing of the call was counted. The code, the reason and the retry delay are those of
// Unavailable, so callers that don't know about overload handle it like any undecided call.
//
// The message must not change, because proxies can't read an error's details.
func Overloaded() error { return overloaded(randomRetryDelay()) }

// OverloadedWithoutDelay is Overloaded without a retry delay. gRPC encodes an error's details for each
// response, which is a fifth of the cost of an early rejection.
func OverloadedWithoutDelay() error { return overloaded() }

func overloaded(details ...protoadapt.MessageV1) error {
	info := &errdetails.ErrorInfo{
		Reason: strings.ToUpper(string(contract.ServiceUnavailable)), Domain: domain,
		Metadata: map[string]string{causeKey: causeOverloaded},
	}
	return withDetails(codes.Unavailable, "the node is overloaded: nothing was decided", append([]protoadapt.MessageV1{info}, details...)...)
}

// IsOverloaded reports whether err is, or wraps, an error that Overloaded made.
func IsOverloaded(err error) bool {
	if status.Code(err) != codes.Unavailable {
		return false
	}
	return infoOf(err).GetMetadata()[causeKey] == causeOverloaded
}
