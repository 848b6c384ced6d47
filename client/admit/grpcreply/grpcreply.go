// Package grpcreply turns the contract's errors into gRPC statuses, for the clients of a gRPC API that
// is behind sluice gateway or package httplimit. Such a client ignores an HTTP error's body and headers.
package grpcreply

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/overten/sluice/limiter/contract"
)

// The headers or trailers of a status.
const (
	HeaderStatus   = "Grpc-Status"
	HeaderMessage  = "Grpc-Message"
	HeaderDetails  = "Grpc-Status-Details-Bin"
	HeaderPushback = "Grpc-Retry-Pushback-Ms"
)

// A Protocol is a variant of gRPC. Its value is the variant's media type.
type Protocol string

// The protocols.
const (
	None    Protocol = ""
	Native  Protocol = "application/grpc"
	Web     Protocol = "application/grpc-web"
	WebText Protocol = "application/grpc-web-text"
)

// ProtocolOf returns the protocol that the header of a request or response names.
func ProtocolOf(h http.Header) Protocol {
	mediaType := h.Get("Content-Type")
	if i := strings.IndexAny(mediaType, "+;"); i >= 0 {
		mediaType = mediaType[:i]
	}
	for _, p := range [...]Protocol{Native, Web, WebText} {
		if strings.EqualFold(mediaType, string(p)) {
			return p
		}
	}
	return None
}

// ProtocolOfCall returns the protocol of r, or None if r is not a gRPC call.
func ProtocolOfCall(r *http.Request) Protocol {
	if r.Method != http.MethodPost {
		return None
	}
	return ProtocolOf(r.Header)
}

// HasStatus reports whether h has a gRPC status. If h is the header of a response, that response has no
// body. Over HTTP/2 it must not be flushed, because clients expect its one frame to end the stream.
func HasStatus(h http.Header) bool { return len(h[HeaderStatus]) > 0 }

// IsFailure reports whether a header or trailer has a gRPC status other than OK.
func IsFailure(h http.Header) bool {
	status := cmp.Or(h.Get(HeaderStatus), h.Get(http.TrailerPrefix+HeaderStatus))
	return status != "" && status != "0"
}

// IsExhausted reports whether h has the status RESOURCE_EXHAUSTED, which is gRPC's 429.
func IsExhausted(h http.Header) bool { return h.Get(HeaderStatus) == "8" }

// WriteError sends e as the whole response to a call. It takes the wait from Retry-After, if the caller
// has set that header.
func (p Protocol) WriteError(w http.ResponseWriter, e contract.Error) {
	h := w.Header()
	SetStatus(h, e)
	h.Set("Content-Type", string(p))
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
}

// SetStatus sets the status for e in h, a header or trailer. The wait is that of Retry-After in h.
func SetStatus(h http.Header, e contract.Error) {
	body := e.Body()
	code := codeOf(body.Error)
	details := []protoadapt.MessageV1{&errdetails.ErrorInfo{Reason: strings.ToUpper(string(body.Error)), Domain: "sluice"}}
	seconds, _ := strconv.ParseUint(h.Get(contract.HeaderRetryAfter), 10, 31) // 0 without the header
	wait := time.Duration(seconds) * time.Second
	if wait > 0 {
		details = append(details, &errdetails.RetryInfo{RetryDelay: durationpb.New(wait)})
	}
	switch {
	case contract.IsLongWait(wait), wait == 0 && code == codes.ResourceExhausted:
		h.Set(HeaderPushback, "-1") // a client with a retry policy must not retry by itself
	case wait > 0:
		h.Set(HeaderPushback, strconv.FormatInt(wait.Milliseconds(), 10))
	}
	h.Set(HeaderStatus, strconv.Itoa(int(code)))
	h.Set(HeaderMessage, percentEncode(body.Message))
	if detailed, err := status.New(code, body.Message).WithDetails(details...); err == nil {
		if encoded, err := proto.Marshal(detailed.Proto()); err == nil { // it fails if the message isn't UTF-8
			h.Set(HeaderDetails, base64.RawStdEncoding.EncodeToString(encoded))
		}
	}
}

func codeOf(code contract.Code) codes.Code {
	switch code {
	case contract.InvalidAPIKey:
		return codes.Unauthenticated
	case contract.Forbidden:
		return codes.PermissionDenied
	case contract.RateLimitExceeded, contract.InsufficientCredits, contract.PayloadTooLarge,
		contract.ValidationError: // the request costs more than the whole limit
		return codes.ResourceExhausted
	case contract.InvalidRequest:
		return codes.InvalidArgument
	case contract.PreflightFailed:
		return codes.FailedPrecondition
	case contract.NotFound, contract.Gone:
		return codes.NotFound
	case contract.Conflict:
		return codes.Aborted
	case contract.SyncTimeoutUpgradeAsync:
		return codes.DeadlineExceeded
	case contract.UpstreamError, contract.ServiceUnavailable:
		return codes.Unavailable
	case contract.NotImplemented:
		return codes.Unimplemented
	default:
		return codes.Internal
	}
}

// percentEncode returns message in the form that grpc-message requires.
func percentEncode(message string) string {
	var encoded strings.Builder
	for _, c := range []byte(message) {
		if c < ' ' || c > '~' || c == '%' {
			fmt.Fprintf(&encoded, "%%%02X", c)
		} else {
			encoded.WriteByte(c)
		}
	}
	return encoded.String()
}
