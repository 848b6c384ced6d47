package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/address"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/secure"
)

// A callError is the error of a call to one node. Its text is for people, and status.Convert returns what gRPC said.
type callError struct {
	error
	status *status.Status
}

func (e callError) Unwrap() error              { return e.error }
func (e callError) GRPCStatus() *status.Status { return e.status }

// explainCall returns st, the failure of a gRPC call to the node at addr, as people should read it. The result is never nil, and
// has no gRPC status.
func (f *nodeFlags) explainCall(addr string, st *status.Status) error {
	if err := f.explainConnection(addr, st.Code(), st.Message()); err != nil {
		return err
	}
	switch st.Code() {
	case codes.DeadlineExceeded:
		return fmt.Errorf("%s: %s did not answer within %v: its process may be frozen or overloaded", f.flag, addr, limiter.FormatPeriod(f.timeout))
	case codes.InvalidArgument:
		return errors.New(withFlag(st.Message()))
	}
	return fmt.Errorf("%s: %s", addr, f.withCredentials(st.Message()))
}

// explainClient returns an error of the Go client as people should read it: without gRPC's code, and with the flag's name in
// place of the request's field. It returns other errors as they are.
func (f *nodeFlags) explainClient(err error) error {
	var e *client.Error
	if !errors.As(err, &e) || e.Message == "" {
		return err
	}
	if e.GRPC == codes.Unimplemented && strings.Contains(e.Message, "older version") || strings.HasPrefix(e.Message, "DNS has no address for ") {
		return fmt.Errorf("%s: %s", f.flag, e.Message)
	}
	if err := f.explainConnection(f.addr, e.GRPC, e.Message); err != nil {
		return err
	}
	return errors.New(withFlag(f.withCredentials(e.Message)))
}

// explainConnection returns an error with cause and remedy if the code and message of a failed call say that addr cannot be
// reached, or is another port. For any other failure it returns nil. addr only goes into the text: it connects to nothing.
func (f *nodeFlags) explainConnection(addr string, code codes.Code, message string) error {
	switch problem := address.ConnectProblem(message); {
	case code == codes.Unimplemented, code == codes.Unavailable && problem == address.NotGRPCHint:
		return fmt.Errorf("%s: %s is not a node's port for %s, which is %s by default", f.flag, addr, f.callers, f.usualPort)
	case code == codes.Unavailable && problem != "":
		return fmt.Errorf("%s: %s cannot be asked: %s", f.flag, addr, problem)
	}
	return nil
}

// withCredentials returns message, the text of a node's error. If that says that the node does not know the caller, it appends
// which flags for a token or a certificate to set or correct.
func (f *nodeFlags) withCredentials(message string) string {
	switch {
	case !strings.Contains(message, secure.ErrUnknown.Error()):
		return message
	case strings.Contains(message, "its token"):
		return fmt.Sprintf("%s: correct the file of --%stoken-file", message, f.dial.prefix)
	}
	return fmt.Sprintf("%s: give --%[2]stoken-file, or --%[2]stls-cert and --%[2]stls-key", message, f.dial.prefix)
}

// withFlag returns message, the text of a node's error, with a flag in place of the request's field at its beginning: "/run_id:
// ..." becomes "--run: ...". It also rewords "no such tier". It returns a message that begins with no field as it is.
func withFlag(message string) string {
	field, problem, ok := strings.Cut(message, ": ")
	if !ok || !strings.HasPrefix(field, "/") {
		return message
	}
	if problem == "no such tier" {
		problem = "the node's policy has no such tier; upper and lower case count, and sluice status tells whether policies differ"
	}
	field = strings.TrimPrefix(field[1:], "runs/0/") // the client sends a reservation as a list of one
	flag := map[string]string{"meters": "meter", "run_id": "run", "task_id": "task", "ttl_ms": "ttl"}[field]
	return "--" + cmp.Or(flag, strings.ReplaceAll(field, "_", "-")) + ": " + problem
}
