package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/socket/tlsprobe"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
)

// errOverloaded says "a node", because the rejection may come from the key's holder.
var errOverloaded = errors.New("a node is overloaded and rejected the call: try again, or run sluice status to find the cause")

// A callError is the error of a call to one node. Its text is for people, and status.Convert returns what gRPC said.
type callError struct {
	error
	status *status.Status
}

// WithStatus returns an error with the text of err and the gRPC status st.
func WithStatus(err error, st *status.Status) error { return callError{err, st} }

func (e callError) Unwrap() error              { return e.error }
func (e callError) GRPCStatus() *status.Status { return e.status }

// explainCall returns st, the failure of a gRPC call to the node at addr, as people should read it. The result is never nil, and
// has no gRPC status. An invalid field becomes a *FieldError.
func (f *NodeFlags) explainCall(addr string, st *status.Status) error {
	if err := f.explainConnection(addr, st.Code(), st.Message()); err != nil {
		return err
	}
	if rpcerror.IsOverloaded(st.Err()) {
		return fmt.Errorf("%s: %w", addr, errOverloaded)
	}
	switch st.Code() {
	case codes.DeadlineExceeded:
		return fmt.Errorf("%s: %s did not respond within %v: the node may be frozen or overloaded", f.flag, addr, limiter.FormatPeriod(f.timeout))
	case codes.InvalidArgument:
		if pointer, problem := rpcerror.Violation(st); pointer != "" {
			return newFieldError(rpcerror.Reason(st.Err()), pointer, problem)
		}
		return errors.New(st.Message())
	}
	return fmt.Errorf("%s: %s", addr, f.withCredentials(st.Code(), st.Message()))
}

// ExplainClient returns an error of the Go client as people should read it, without gRPC's code. An invalid field becomes a
// *FieldError. It returns other errors as they are.
func (f *NodeFlags) ExplainClient(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case errors.Is(err, client.ErrOverloaded):
		return errOverloaded
	case !ok || e.Message == "":
		return err
	case e.Field != "":
		return newFieldError(e.Code, e.Field, strings.TrimPrefix(e.Message, e.Field+": "))
	case errors.Is(e, address.ErrUnknownName):
		return fmt.Errorf("%s: %s", f.flag, e.Message)
	}
	if err := f.explainConnection(f.addr, e.GRPC, e.Message); err != nil {
		return err
	}
	return errors.New(f.withCredentials(e.GRPC, e.Message))
}

// explainConnection returns an error with cause and remedy if the code and message of a failed call say that addr cannot be
// reached, or is another port. For any other failure it returns nil. addr may be a list.
func (f *NodeFlags) explainConnection(addr string, code codes.Code, message string) error {
	switch problem := address.ConnectProblem(message); {
	case code == codes.Unimplemented, code == codes.Unavailable && errors.Is(address.Diagnose(message), address.ErrNotGRPC):
		return fmt.Errorf("%s: %s is not a node's %s port, which is %s by default", f.flag, addr, f.callers, f.usualPort)
	case code == codes.Unavailable && f.dial.Opened == nil && errors.Is(address.Diagnose(message), address.ErrClosedAtOnce):
		return fmt.Errorf("%s: %s is unreachable: %w", f.flag, addr, f.whyClosed(addr))
	case code == codes.Unavailable && problem != "":
		return fmt.Errorf("%s: %s is unreachable: %s", f.flag, addr, problem)
	}
	return nil
}

// whyClosed finds out why the nodes at addr close connections in plain text.
func (f *NodeFlags) whyClosed(addr string) error {
	targets, _ := address.Targets(addr, f.dial.Target(f.usualPort)) // the call has used them
	for _, target := range targets {
		if tlsprobe.SpeaksTLS(context.Background(), target, grpc.WithNoProxy()) {
			return fmt.Errorf("the port requires TLS: add --%[1]stls or --%[1]stls-ca, or use a port without TLS", f.dial.prefix)
		}
	}
	return address.ErrNoBackend
}

// withCredentials returns message, the text of a node's error. If the node did not authenticate the caller, it appends which
// flags to set or correct.
func (f *NodeFlags) withCredentials(code codes.Code, message string) string {
	switch {
	case code != codes.Unauthenticated:
		return message
	case f.dial.TokenFile != "":
		return fmt.Sprintf("%s: check the token in --%stoken-file", message, f.dial.prefix)
	}
	return fmt.Sprintf("%s: pass --%[2]stoken-file, or --%[2]stls-cert and --%[2]stls-key", message, f.dial.prefix)
}
