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
func (in *request) isGRPCStream() bool {
	return in.grpc == grpcreply.Native && in.http.ProtoMajor == 2
}

// grpcMethod matches the path of a gRPC method whose service has a package or begins with a capital letter.
var grpcMethod = regexp.MustCompile(`^/(([A-Za-z_]\w*\.)+[A-Za-z_]|[A-Z])\w*/[A-Za-z_]\w*$`)

// hasEndlessUpload reports whether the upload may have any size and take any time. The client chooses the
// media type, so that alone must not lift the limits of an endpoint such as /v1/files.
func (in *request) hasEndlessUpload() bool {
	return in.isGRPCStream() && grpcMethod.MatchString(in.http.URL.Path)
}

// grpcError returns e with the message for a gRPC call. message replaces it, unless that is empty.
func grpcError(e contract.Error, message string) contract.Error {
	if e.Code == contract.SyncTimeoutUpgradeAsync {
		e.Message = "The service did not respond in time."
	}
	e.Message = cmp.Or(message, e.Message)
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
func (f *forwarding) receiveGRPC(res *http.Response) error {
	switch {
	case res.StatusCode >= http.StatusBadRequest:
		seconds, _ := strconv.ParseUint(res.Header.Get(contract.HeaderRetryAfter), 10, 31) // 0 if it is no number
		return &httpError{res.StatusCode, time.Duration(seconds) * time.Second}
	case grpcreply.ProtocolOf(res.Header) != grpcreply.None:
		f.out.ceiling.lift()
		f.endless = true
	case f.in.hasEndlessUpload(): // the client only claims to speak gRPC
		f.out.ceiling.restart(f.in.rules.SyncCeiling)
	}
	return nil
}

// refuseHTTPError sends the gRPC status that stands for e.
func (f *forwarding) refuseHTTPError(e *httpError) {
	code := contract.ForStatus(e.status)
	switch e.status {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusUnsupportedMediaType:
		code = contract.NotImplemented
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		e.wait = cmp.Or(e.wait, unavailableWait(f.match.api))
	}
	f.in.warn("the upstream responded to a gRPC call with an HTTP error", e)
	f.out.reject(rejection{upstreamError(code), e.wait})
}

// endGRPCStream gives res, whose body has failed with err, a trailer with the gRPC status for that
// failure. It returns false if the response has to be aborted instead.
func (f *forwarding) endGRPCStream(res *http.Response, err error) bool {
	if !f.in.isGRPCStream() || !f.endless {
		return false
	}
	switch cause := context.Cause(f.ctx); {
	case errors.Is(cause, errUploadTooLarge):
		f.out.errorCode = contract.PayloadTooLarge
	case cause != nil:
		return false
	case f.in.grpcDeadlinePassed():
		f.out.errorCode = contract.SyncTimeoutUpgradeAsync
	default:
		f.out.errorCode = contract.UpstreamError
		f.in.warn("the upstream's response ended unexpectedly", err)
	}
	if res.Trailer == nil {
		res.Trailer = http.Header{}
	}
	e := contract.Error{Code: f.out.errorCode}
	facts := f.out.facts(e.Status())
	grpcreply.SetStatus(res.Trailer, grpcError(e, messageOf(f.in.rules.Responses.Content(&facts), &facts)))
	return true
}

// grpcStatusIn returns the status in h, the header of the response with its trailer, or nil.
func (in *request) grpcStatusIn(h http.Header) *uint64 {
	code, err := strconv.ParseUint(cmp.Or(h.Get(grpcreply.HeaderStatus), h.Get(http.TrailerPrefix+grpcreply.HeaderStatus)), 10, 32)
	if in.grpc == grpcreply.None || err != nil {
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
func (in *request) grpcTimeLeft() (time.Duration, bool) {
	if in.grpc == grpcreply.None {
		return 0, false
	}
	for _, unit := range grpcTimeUnits {
		if digits, ok := strings.CutSuffix(in.http.Header.Get(headerGRPCTimeout), unit.letter); ok {
			n, err := strconv.ParseUint(digits, 10, 63)
			return time.Duration(n)*unit.length - time.Since(in.begun), err == nil && n <= uint64(math.MaxInt64/unit.length)
		}
	}
	return 0, false
}

// grpcDeadlinePassed reports whether the call's deadline is over. gRPC servers then reset the stream.
func (in *request) grpcDeadlinePassed() bool {
	left, ok := in.grpcTimeLeft()
	return ok && left <= 0
}

// passGRPCDeadline deducts the time that the call has spent in the gateway from the timeout in h.
func (in *request) passGRPCDeadline(h http.Header) {
	left, ok := in.grpcTimeLeft()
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
