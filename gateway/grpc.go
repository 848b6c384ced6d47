package gateway

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/limiter/contract"
)

// This file has what differs for the calls of a gRPC API. Their errors are gRPC statuses. The gateway
// can't tell a unary call from a stream, so its limits must suit both: max_body applies to each message,
// and the sync ceiling only to the time between the end of the request and the start of the response.
//
// gRPC-Web and gRPC over HTTP/1 have no client streams, and are forwarded like any other request.

// isGRPCStream reports whether the request is a gRPC call in which the client may keep sending.
func (x *exchange) isGRPCStream() bool {
	return x.grpc == grpcreply.Native && x.request.ProtoMajor == 2
}

// grpcMethod matches the path of a gRPC method whose service has a package or begins with a capital letter.
var grpcMethod = regexp.MustCompile(`^/(([A-Za-z_]\w*\.)+[A-Za-z_]|[A-Z])\w*/[A-Za-z_]\w*$`)

// hasEndlessUpload reports whether the upload may have any size and take any time. The client chooses the
// media type, so that alone must not lift the limits of an endpoint such as /v1/files.
func (x *exchange) hasEndlessUpload() bool {
	return x.isGRPCStream() && grpcMethod.MatchString(x.request.URL.Path)
}

// writeGRPCError is writeError for a gRPC call. The configuration's Refusals may replace the message.
func (x *exchange) writeGRPCError(w http.ResponseWriter, e contract.Error) {
	x.grpc.WriteError(w, x.grpcError(e))
}

func (x *exchange) grpcError(e contract.Error) contract.Error {
	if e.Code == contract.SyncTimeoutUpgradeAsync {
		e.Message = "The service did not respond in time."
	}
	e.Message = cmp.Or(x.rules.Refusals[e.Code].Message, e.Message)
	return e
}

// An httpError is an HTTP error with which the upstream, or a proxy in front of it, has responded to a
// gRPC call.
type httpError struct {
	status int
	wait   time.Duration // of Retry-After
}

func (e *httpError) Error() string {
	return fmt.Sprintf("HTTP status %d in response to a gRPC call", e.status)
}

// receiveGRPC is the part of receive for a gRPC call. It returns an *httpError if res has to be replaced.
func (x *exchange) receiveGRPC(res *http.Response) error {
	switch {
	case res.StatusCode >= http.StatusBadRequest:
		seconds, _ := strconv.ParseUint(res.Header.Get(contract.HeaderRetryAfter), 10, 31) // 0 if it is no number
		return &httpError{res.StatusCode, time.Duration(seconds) * time.Second}
	case grpcreply.ProtocolOf(res.Header) != grpcreply.None:
		x.ceiling.lift()
		x.endless = true
	case x.hasEndlessUpload(): // the client only claims to speak gRPC
		x.ceiling.restart(x.rules.SyncCeiling)
	}
	return nil
}

// refuseHTTPError sends the gRPC status that stands for e.
func (x *exchange) refuseHTTPError(e *httpError) {
	code := contract.ForStatus(e.status)
	switch e.status {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusUnsupportedMediaType:
		code = contract.NotImplemented
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		e.wait = cmp.Or(e.wait, x.unavailableWait())
	}
	x.warn("the upstream responded to a gRPC call with an HTTP error", e)
	x.refuse(upstreamError(code), e.wait)
}

// endGRPCStream gives res, whose body has failed with err, a trailer with the gRPC status for that
// failure. It returns false if the response has to be aborted instead.
func (x *exchange) endGRPCStream(res *http.Response, err error) bool {
	if !x.isGRPCStream() || !x.endless {
		return false
	}
	switch cause := context.Cause(x.ctx); {
	case errors.Is(cause, errUploadTooLarge):
		x.refusal = contract.PayloadTooLarge
	case cause != nil:
		return false
	case x.grpcDeadlinePassed():
		x.refusal = contract.SyncTimeoutUpgradeAsync
	default:
		x.refusal = contract.UpstreamError
		x.warn("the upstream's response ended unexpectedly", err)
	}
	if res.Trailer == nil {
		res.Trailer = http.Header{}
	}
	grpcreply.SetStatus(res.Trailer, x.grpcError(contract.Error{Code: x.refusal}))
	return true
}

// grpcStatus returns the status that the client has got in a header or trailer, or nil.
func (x *exchange) grpcStatus() *uint64 {
	h := x.out.Header()
	code, err := strconv.ParseUint(cmp.Or(h.Get(grpcreply.HeaderStatus), h.Get(http.TrailerPrefix+grpcreply.HeaderStatus)), 10, 32)
	if x.grpc == grpcreply.None || err != nil {
		return nil
	}
	return &code
}

// removeSecretDetails removes the details of a gRPC status from h if they contain secret.
func removeSecretDetails(h http.Header, secret string) {
	for _, value := range h[grpcreply.HeaderDetails] {
		if details, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "=")); apikey.Reveals(string(details), secret) {
			delete(h, grpcreply.HeaderDetails)
		}
	}
}

const headerGRPCTimeout = "Grpc-Timeout"

// grpcTimeUnits are the units of grpc-timeout, from the finest. Its number has up to 8 digits.
var grpcTimeUnits = [...]struct {
	letter string
	length time.Duration
}{{"n", time.Nanosecond}, {"u", time.Microsecond}, {"m", time.Millisecond}, {"S", time.Second}, {"M", time.Minute}, {"H", time.Hour}}

const maxGRPCTimeout = 99_999_999

// grpcTimeLeft returns the time until the call's deadline, and false if it has none.
func (x *exchange) grpcTimeLeft() (time.Duration, bool) {
	if x.grpc == grpcreply.None {
		return 0, false
	}
	for _, unit := range grpcTimeUnits {
		if digits, ok := strings.CutSuffix(x.request.Header.Get(headerGRPCTimeout), unit.letter); ok {
			n, err := strconv.ParseUint(digits, 10, 63)
			return time.Duration(n)*unit.length - time.Since(x.begun), err == nil && n <= uint64(math.MaxInt64/unit.length)
		}
	}
	return 0, false
}

// grpcDeadlinePassed reports whether the call's deadline is over. gRPC servers then reset the stream.
func (x *exchange) grpcDeadlinePassed() bool {
	left, ok := x.grpcTimeLeft()
	return ok && left <= 0
}

// passGRPCDeadline deducts the time that the call has spent in the gateway from the timeout in h.
func (x *exchange) passGRPCDeadline(h http.Header) {
	left, ok := x.grpcTimeLeft()
	if !ok {
		return
	}
	for _, unit := range grpcTimeUnits {
		if n := (max(left, 1)-1)/unit.length + 1; n <= maxGRPCTimeout { // rounded up
			h.Set(headerGRPCTimeout, strconv.FormatInt(int64(n), 10)+unit.letter)
			return
		}
	}
}
