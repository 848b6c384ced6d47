package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

var (
	// ErrUndecided matches (errors.Is) the error of a call that the limiter did not decide: there was no answer in time,
	// no connection, the limiter is overloaded or shutting down, too many calls of the key were waiting, or the caller
	// canceled the call. The same call may succeed later, unless the error matches ErrClosed too.
	ErrUndecided = errors.New("client: the limiter did not decide")

	// ErrOverloaded matches (errors.Is) the error of a call that a node rejected because it is
	// overloaded. The error matches ErrUndecided too. The node counted nothing, and the client
	// doesn't retry the call. If the client had first tried another node, that try may have been counted.
	ErrOverloaded = errors.New("client: the limiter is overloaded")

	// ErrRunning matches (errors.Is) the error of a call for a run that is going on already and that this call must
	// not join: because of NoJoin, which Start and Run always set, or because the run has another tier or task.
	ErrRunning = errors.New("client: the run is going on already")

	// ErrClosed matches (errors.Is) the errors of a closed client: of calls, and of leases that were lost when it was
	// closed. The error of such a call matches ErrUndecided too.
	ErrClosed = errors.New("client: closed")

	// ErrNotSettled matches (errors.Is) the error of Settle and SettleMeters if the cost or the meters do not count, and
	// what was reserved stays counted: the lease had ended before, the reservation was lost in a crash, or the limiter
	// refused a name or a number. A meter that was not reserved also fails
	// to count if the lease's tier was removed or the limiter's table is full. The slot is freed nonetheless, as by Release.
	// It also matches if the lease was already settled with other amounts, which then stay counted.
	ErrNotSettled = errors.New("client: the cost was not settled")
)

// An Error says why a call has no decision. Either it is ErrUndecided (errors.Is), or the
// same call would fail again: the request was wrong, or the limiter refuses this client (see [FailOpen]).
type Error struct {
	// Code as in the API's contract, such as service_unavailable. It is never empty. It is about this program's call of
	// the limiter, and not meant for clients of your API: see httplimit.Failure.
	Code contract.Code
	// GRPC status code of the call.
	GRPC codes.Code
	// Message for people. It may name a field by its JSON pointer, and never has a key.
	Message string
	// Field is the JSON pointer of the request's field that is wrong, such as /tier or /checks/2/key. Message then begins
	// with it. It is empty if the error is not about one field.
	Field string
	// RetryAfter is how long the limiter advises to wait. 0: it has no advice.
	RetryAfter time.Duration
	// RequestID under which the limiter logged the call, if it got there. Empty: it is not known.
	RequestID string

	cause      error // ErrClosed, a context's error, or nil
	diagnosis  error // why the node could not be reached or used: a cause of package address, or nil
	sent       bool  // a node may have seen the request
	unanswered bool  // a node other than the one that sent this error may have carried the request out
	unsendable bool  // the request is wrong and no node has seen it, so that this says nothing about the limiter
	wrongPort  bool  // the server is no node's port for gateways
	overloaded bool  // a node rejected the call because it is overloaded
	queued     bool  // the call didn't get through a queue of this client although nodes answer, so this is no outage
}

// Error returns the message after e.Code and e.GRPC, and the request id if there is one.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "sluice: %s (%s): %s", e.Code, e.GRPC, e.Message)
	if e.RequestID != "" {
		fmt.Fprintf(&b, " [request %s]", e.RequestID)
	}
	return b.String()
}

// Is reports whether target is ErrUndecided, ErrOverloaded or ErrRunning and e is that. errors.Is
// calls it, and finds ErrClosed and the errors of contexts by Unwrap.
func (e *Error) Is(target error) bool {
	return target == ErrUndecided && undecided(e.GRPC) || target == ErrRunning && e.Code == contract.Conflict ||
		target == ErrOverloaded && e.overloaded || e.diagnosis != nil && errors.Is(e.diagnosis, target)
}

// Unwrap returns context.DeadlineExceeded, context.Canceled or ErrClosed if that is what ended the call, ErrNotSettled
// if a cost does not count, else nil.
func (e *Error) Unwrap() error { return e.cause }

// showsWorkingNode reports whether a try that failed with e counts as an answer of its node. A node
// that can't decide is no better than a silent one.
func (e *Error) showsWorkingNode() bool { return e.overloaded || !undecided(e.GRPC) && !e.unsendable }

// undecided reports whether a status means that the limiter did not decide. With any other status except OK the same
// call would fail again: the request is wrong, or the limiter refuses this client.
func undecided(c codes.Code) bool {
	switch c {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted,
		codes.Internal, codes.Unknown, codes.DataLoss:
		return true
	}
	return false
}

// readError returns what a status other than OK says, as an Error. The result is never nil. Its Code, Field and RetryAfter come from the
// details of st; without details the Code follows from the gRPC code.
// The caller sets sent, and RequestID unless st has one.
func readError(st *status.Status) *Error {
	e := &Error{Code: codeOf(st.Code()), GRPC: st.Code(), Message: st.Message()}
	e.Field, _ = rpcerror.Violation(st)
	e.overloaded = rpcerror.IsOverloaded(st.Err())
	for _, detail := range st.Details() {
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			code := contract.Code(strings.ToLower(d.GetReason()))
			if _, known := contract.Lookup(code); known && d.GetDomain() == "sluice" {
				e.Code = code
			}
		case *errdetails.RequestInfo:
			if contract.ValidRequestID(d.GetRequestId()) {
				e.RequestID = d.GetRequestId()
			}
		case *errdetails.RetryInfo:
			e.RetryAfter = max(0, d.GetRetryDelay().AsDuration())
		}
	}
	switch e.GRPC {
	case codes.DeadlineExceeded:
		e.cause = context.DeadlineExceeded
	case codes.Canceled:
		e.cause = context.Canceled
	}
	return e
}

// readStatus returns the status that a node sent about one check or lease, as an Error. st must not be OK. RequestID
// and sent are left to the caller.
func readStatus(st *statuspb.Status) *Error { return readError(status.FromProto(st)) }

// explain returns the message for people and the diagnosis of st, grpc's status of a failed call to n. If the cause is known, the result says
// what is wrong: DNS has no address for the name, the connection fails for a known reason, or the port is not the one for
// gateways. Otherwise it is the message of st.
func (n *node) explain(st *status.Status) (message string, diagnosis error) {
	switch message = st.Message(); {
	case st.Code() == codes.Unavailable && n.names.unknown.Load():
		return "DNS has no address for " + n.address, address.ErrUnknownName
	case st.Code() == codes.Unavailable:
		return address.ExplainConnect(message), address.Diagnose(message)
	case isWrongPort(st):
		return "the address is not that of a node's port for gateways, which is 7070 by default (" + message + ")", nil
	}
	return message, nil
}

// isWrongPort reports whether st comes from a server without the limiter's service, such as a node's admin, peer or HTTP
// port.
func isWrongPort(st *status.Status) bool {
	return st.Code() == codes.Unimplemented &&
		(strings.HasPrefix(st.Message(), "unknown service ") || strings.Contains(st.Message(), "received from server: 404"))
}

// requestIDOf returns the request id in the header of an answer. If there is no valid one it returns sent, the id that
// the request had, or "" if it had none.
func requestIDOf(header metadata.MD, sent string) string {
	if ids := header.Get(requestIDKey); len(ids) > 0 && contract.ValidRequestID(ids[0]) {
		return ids[0]
	}
	return sent
}

// codeOf returns the contract's code for a status that has no details, as it comes from a proxy or from grpc itself. A status
// that the contract has no code for, also OK, gives contract.InternalError.
func codeOf(c codes.Code) contract.Code {
	switch c {
	case codes.InvalidArgument, codes.OutOfRange:
		return contract.InvalidRequest
	case codes.AlreadyExists:
		return contract.Conflict
	case codes.NotFound:
		return contract.NotFound
	case codes.FailedPrecondition:
		return contract.Gone
	case codes.Unauthenticated:
		return contract.InvalidAPIKey
	case codes.PermissionDenied:
		return contract.Forbidden
	case codes.ResourceExhausted:
		return contract.PayloadTooLarge
	case codes.Unimplemented:
		return contract.NotImplemented
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted:
		return contract.ServiceUnavailable
	}
	return contract.InternalError
}

// errNotSettled returns the error for a lease that is released, and of which what does not count, such as "its cost".
func errNotSettled(what string) *Error {
	return &Error{
		Code: contract.Gone, GRPC: codes.FailedPrecondition, cause: ErrNotSettled,
		Message: "the lease is released, and " + what + " does not count: what was reserved or settled first stays counted",
	}
}

// errTooLate returns the error for a cost of a lease that is not held any more, and was given up without that cost.
func errTooLate() *Error {
	return &Error{
		Code: contract.Gone, GRPC: codes.FailedPrecondition, cause: ErrNotSettled,
		Message: "the lease was released, detached or lost before, so its cost does not count: what was reserved or settled first stays counted",
	}
}

// errIncomplete returns the error for a response without what the API promises. It is ErrUndecided (errors.Is). rpc is
// the method's name.
func errIncomplete(rpc string) *Error {
	return &Error{Code: contract.InternalError, GRPC: codes.Internal, Message: rpc + ": the response is incomplete", sent: true}
}

// errUnavailable returns the error of a try that failed on this side of the connection. The error says that no node has
// seen the request: set its field sent if one may have.
func errUnavailable(message string) *Error {
	return &Error{Code: contract.ServiceUnavailable, GRPC: codes.Unavailable, Message: message}
}

// errNoAnswer returns the error of a call that had no answer within the time had, or whose ctx was
// canceled.
func errNoAnswer(ctx context.Context, had time.Duration) *Error {
	e := &Error{
		Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded, Message: noAnswerText(had),
		RequestID: RequestID(ctx), cause: context.DeadlineExceeded,
	}
	if cause := ctx.Err(); errors.Is(cause, context.Canceled) {
		e.GRPC, e.Message, e.cause = codes.Canceled, "the caller canceled the call", cause
	}
	return e
}

func noAnswerText(had time.Duration) string {
	if had >= time.Millisecond { // a shorter time could be rounded to 0s
		had = had.Round(time.Millisecond)
	}
	return "no answer within " + had.String()
}

// errClosed returns the error of a call of a closed client. It is both ErrClosed and ErrUndecided (errors.Is).
func errClosed() *Error {
	return &Error{Code: contract.ServiceUnavailable, GRPC: codes.Canceled, Message: "the client is closed", cause: ErrClosed}
}

// closed returns the error to use in place of e if the call failed because the client was closed. It does not find out
// whether that is so.
func (e *Error) closed() *Error {
	closed := errClosed()
	closed.RequestID, closed.sent = e.RequestID, e.sent
	return closed
}

// moveItem puts pointer in place of /LIST/N, by which a node names the item with index N of those
// that were sent. It leaves an error that is about no item unchanged.
func (e *Error) moveItem(list, pointer string) {
	for _, text := range []*string{&e.Field, &e.Message} {
		if rest, ok := strings.CutPrefix(*text, "/"+list+"/"); ok {
			*text = pointer + strings.TrimLeft(rest, "0123456789")
		}
	}
}
