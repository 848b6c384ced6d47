// Package rpcerror builds the errors of Sluice's gRPC services. Each has a gRPC code, the code of package contract as its ErrorInfo
// (AIP-193), and details that say which field is wrong or when to try again.
package rpcerror

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/overten/sluice/limiter/contract"
)

// domain is that of each ErrorInfo.
const domain = "sluice"

// New returns a gRPC error with reason in its ErrorInfo, and with further details.
func New(code codes.Code, reason contract.Code, message string, details ...protoadapt.MessageV1) error {
	info := &errdetails.ErrorInfo{Reason: strings.ToUpper(string(reason)), Domain: domain}
	return withDetails(code, message, append([]protoadapt.MessageV1{info}, details...)...)
}

func withDetails(code codes.Code, message string, details ...protoadapt.MessageV1) error {
	st, err := status.New(code, message).WithDetails(details...)
	if err != nil { // only if a detail cannot be marshaled
		return status.Error(code, message)
	}
	return st.Err()
}

// Reason returns the reason that New has given err, "" for any other error.
func Reason(err error) contract.Code {
	return contract.Code(strings.ToLower(infoOf(err).GetReason()))
}

// infoOf returns the ErrorInfo that this package has given err, or nil.
func infoOf(err error) *errdetails.ErrorInfo {
	for _, d := range status.Convert(err).Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.GetDomain() == domain {
			return info
		}
	}
	return nil
}

// Unavailable returns the error for a call that was not decided. It asks the caller to try again after a random delay of less than a second.
func Unavailable(why string) error {
	return New(codes.Unavailable, contract.ServiceUnavailable, why, randomRetryDelay())
}

func randomRetryDelay() *errdetails.RetryInfo {
	return &errdetails.RetryInfo{RetryDelay: durationpb.New(rand.N(time.Second))}
}

// Internal returns the error for a bug of the node. Only the log says what happened, under requestID.
func Internal(requestID string) error {
	return New(codes.Internal, contract.InternalError, "the node could not answer because of a fault of its own; see its log under request "+requestID)
}

// BadRequest returns an INVALID_ARGUMENT error that says what is wrong with a field. Its message calls the field shown, and its detail path.
func BadRequest(reason contract.Code, shown, path, what string) error {
	return New(codes.InvalidArgument, reason, shown+": "+what, violation(path, what))
}

func violation(path, what string) *errdetails.BadRequest {
	return &errdetails.BadRequest{FieldViolations: []*errdetails.BadRequest_FieldViolation{{Field: path, Description: what}}}
}

// A Field names a field of a request. The zero value is the request itself. The methods' argument what follows the field's name in the
// message, as "is required" does.
type Field struct {
	List  string // the repeated field that it is in, or ""
	Index int    // in List
	Name  string
}

// Named returns the field of that name in the same item of the request.
func (f Field) Named(name string) Field {
	f.Name = name
	return f
}

// Invalid returns the error for a field that is absent or has no possible meaning.
func (f Field) Invalid(what string) error {
	return BadRequest(contract.InvalidRequest, f.pointer(), f.path(), what)
}

// OutOfRange returns the error for a field that is too large, small or long. It formats as fmt.Sprintf does.
func (f Field) OutOfRange(what string, args ...any) error {
	return BadRequest(contract.ValidationError, f.pointer(), f.path(), fmt.Sprintf(what, args...))
}

// Conflict returns an ALREADY_EXISTS error for a field that names something which exists in another form.
func (f Field) Conflict(what string) error {
	return New(codes.AlreadyExists, contract.Conflict, f.pointer()+": "+what, violation(f.path(), what))
}

// pointer returns the field as a JSON pointer: /checks/3/key.
func (f Field) pointer() string {
	if f.List == "" {
		return "/" + f.Name
	}
	return fmt.Sprintf("/%s/%d/%s", f.List, f.Index, f.Name)
}

// path returns the field as a dotted path: checks[3].key.
func (f Field) path() string {
	if f.List == "" {
		return f.Name
	}
	return fmt.Sprintf("%s[%d].%s", f.List, f.Index, f.Name)
}

// Violation returns the field that an error of this package names, as a JSON pointer, and what is
// wrong with it. Both are "" if the error names no field.
func Violation(st *status.Status) (pointer, what string) {
	for _, d := range st.Details() {
		bad, _ := d.(*errdetails.BadRequest)
		for _, v := range bad.GetFieldViolations() {
			if v.GetField() != "" {
				return "/" + strings.NewReplacer("].", "/", "[", "/", "]", "", ".", "/").Replace(v.GetField()), v.GetDescription()
			}
		}
	}
	return "", ""
}
