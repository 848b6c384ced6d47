// Package autherror builds the response, over gRPC or HTTP, to a caller whose token or certificate
// a port has rejected.
package autherror

import (
	"encoding/base64"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

// Status returns the gRPC status for an error of [secure.Caller.Check].
func Status(err error) error {
	if errors.Is(err, secure.ErrForbidden) {
		return rpcerror.New(codes.PermissionDenied, contract.Forbidden, err.Error())
	}
	return rpcerror.New(codes.Unauthenticated, contract.InvalidAPIKey, err.Error())
}

// Write responds to r with an error of [secure.Caller.Check]. A gRPC call gets a gRPC status, and any
// other request an HTTP error.
func Write(w http.ResponseWriter, r *http.Request, err error) {
	if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		writeStatus(w, status.Convert(Status(err)))
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	text := err.Error()
	e := contract.Error{Code: contract.InvalidAPIKey, Message: strings.ToUpper(text[:1]) + text[1:] + "."}
	if errors.Is(err, secure.ErrForbidden) {
		e.Code = contract.Forbidden
	}
	contract.WriteError(w, e)
}

// writeStatus ends a gRPC call with HTTP status 200, st in the headers, and no body.
func writeStatus(w http.ResponseWriter, st *status.Status) {
	h := w.Header()
	h.Set("Content-Type", "application/grpc")
	h.Set("Grpc-Status", strconv.Itoa(int(st.Code())))
	h.Set("Grpc-Message", st.Message())
	if details, err := proto.Marshal(st.Proto()); err == nil {
		h.Set("Grpc-Status-Details-Bin", base64.RawStdEncoding.EncodeToString(details))
	}
	w.WriteHeader(http.StatusOK)
}
