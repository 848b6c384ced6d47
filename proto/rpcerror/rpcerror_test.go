package rpcerror_test

import (
	"errors"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

func TestAnErrorNamesItsFieldAndReason(t *testing.T) {
	item := rpcerror.Field{List: "checks", Index: 3}
	for _, c := range []struct {
		err           error
		code          codes.Code
		reason        contract.Code
		message, path string
	}{
		{rpcerror.Field{Name: "key"}.Invalid("is required"), codes.InvalidArgument, contract.InvalidRequest, "/key: is required", "key"},
		{item.Named("cost").OutOfRange("is %d", 7), codes.InvalidArgument, contract.ValidationError, "/checks/3/cost: is 7", "checks[3].cost"},
		{item.Named("run_id").Conflict("runs"), codes.AlreadyExists, contract.Conflict, "/checks/3/run_id: runs", "checks[3].run_id"},
		{rpcerror.Unavailable("later"), codes.Unavailable, contract.ServiceUnavailable, "later", ""},
		{errors.New("of others"), codes.Unknown, "", "of others", ""},
	} {
		st, path := status.Convert(c.err), ""
		for _, d := range st.Details() {
			if bad, ok := d.(*errdetails.BadRequest); ok {
				path = bad.GetFieldViolations()[0].GetField()
			}
		}
		if pointer, what := rpcerror.Violation(st); (pointer != "") != (c.path != "") || pointer != "" && pointer+": "+what != c.message {
			t.Errorf("%v: the violation is %q, %q", c.err, pointer, what)
		}
		if st.Code() != c.code || rpcerror.Reason(c.err) != c.reason || st.Message() != c.message || path != c.path {
			t.Errorf("%v has the reason %q and the field %q, want %+v", c.err, rpcerror.Reason(c.err), path, c)
		}
	}
}
