package client

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
)

// A wrong request must never pass as an outage: otherwise any caller of the API that can make a request fail would get past
// a client that fails open. While nodes answer, they judge a request. The functions of this file stand in for them when
// none has, so they cost a decided call nothing. What depends on the policy, such as whether a tier exists, only nodes know.

// The bounds of all nodes.
const (
	maxUnits             = 1_000_000_000 // of a cost, a meter or a window
	minTTL, maxTTL       = time.Second, 10 * time.Minute
	minPeriod, maxPeriod = 10 * time.Millisecond, 30 * 24 * time.Hour
	maxWindows           = 4
	maxRuns              = 100_000
	maxMetadata          = 16 << 10 // bytes, as HTTP/2 counts them
)

// refusal returns the error with which each node would refuse r, whatever its policy, or nil. validate must have accepted r.
func (r *CheckRequest) refusal() *Error {
	return cmp.Or(checkKey(r.Key), checkCost("/cost", r.Cost), checkTierText(r.tier()))
}

// refusal returns the error with which each node would refuse r, whatever its policy, or nil. validate must have accepted r.
func (r *AcquireRequest) refusal() *Error {
	if ttl := cmp.Or(r.TTL, DefaultTTL).Truncate(time.Millisecond); ttl < minTTL || ttl > maxTTL {
		return errTTL(r.TTL)
	}
	if r.WithoutSlot && r.Meters.isNone() && unitsOf(r.RequestCost, 0) == 0 {
		return errField(contract.InvalidRequest, "/request_cost", "must be at least 1 with WithoutSlot, unless there are Meters")
	}
	return cmp.Or(checkKey(r.Key), checkCost("/request_cost", r.RequestCost), checkTierText(tierText(r.Tier, r.Limits)))
}

// checkKey returns an error if key is empty, else nil.
func checkKey(key string) *Error {
	if key == "" {
		return errField(contract.InvalidRequest, "/key", "is required")
	}
	return nil
}

// checkCost returns an error if there is a cost and it is too large, else nil. pointer is the JSON pointer of its field.
func checkCost(pointer string, cost *uint32) *Error {
	if units := unitsOf(cost, 0); units > maxUnits {
		return errField(contract.ValidationError, pointer, fmt.Sprintf("is %d, must be from 0 to %d", units, maxUnits))
	}
	return nil
}

// checkTierText returns an error if text, a message's field tier, is neither limits nor a name that a policy can have, else
// nil. The error does not repeat text, which may be a key in the wrong place.
func checkTierText(text string) *Error {
	const nameChars = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
	switch limits, isLimits := strings.CutPrefix(text, "="); {
	case isLimits && !areLimits(limits):
		return errField(contract.InvalidRequest, "/tier", "limits are written as =60/1m,1000/1h;5;tokens=100000/1m: up to 4 windows "+
			"of 1 to 1000000000 units, each with another period of 10ms to 30d, up to 100000 runs, and each meter once")
	case !isLimits && text != organizationTier && strings.Trim(text, nameChars) != "":
		return errField(contract.InvalidRequest, "/tier", "no such tier: a name has letters, digits, _ and -, and limits begin with an equals sign")
	}
	return nil
}

// areLimits reports whether nodes can read limits such as 60/1m,1000/1h;5;tokens=100000/1m. It leaves the names of meters
// to checkMeterLimits, and to nodes a text that is too long only as they spell it. Their own parser would bring the engine and
// YAML into each program, so a test compares the two.
func areLimits(text string) bool {
	parts := strings.Split(text, ";")
	var meters []string
	for i, part := range parts[1:] {
		name, windows, isMeter := strings.Cut(part, "=")
		if isMeter && areWindows(windows) && !slices.Contains(meters, name) {
			meters = append(meters, name)
		} else if _, isRuns := readNumber(part, maxRuns); i > 0 || !isRuns {
			return false
		}
	}
	return areWindows(parts[0])
}

// areWindows reports whether nodes can read windows such as 60/1m,1000/1h.
func areWindows(text string) bool {
	var periods []time.Duration
	for window := range strings.SplitSeq(text, ",") {
		limit, per, _ := strings.Cut(window, "/")
		period := readPeriod(per)
		if units, ok := readNumber(limit, maxUnits); !ok || units == 0 || period < minPeriod || period > maxPeriod || slices.Contains(periods, period) {
			return false
		}
		periods = append(periods, period)
	}
	return len(periods) <= maxWindows
}

// readPeriod returns a period that is written as 30d, 1h30m or 500ms, and 0 for any other text.
func readPeriod(text string) time.Duration {
	if digits, ok := strings.CutSuffix(text, "d"); ok {
		days, _ := readNumber(digits, math.MaxUint16)
		return time.Duration(days) * 24 * time.Hour
	}
	period, err := time.ParseDuration(text)
	if err != nil || strings.Trim(text, "0123456789hms") != "" {
		return 0
	}
	return period
}

// readNumber returns the number that text has in decimal digits, and true. It returns 0 and false for any other text, for
// leading zeros, and for a number above largest.
func readNumber(text string, largest uint64) (uint64, bool) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > largest || len(text) > 1 && text[0] == '0' {
		return 0, false
	}
	return n, true
}

// checkMetadata returns an error if the HTTP/2 of each node refuses the outgoing metadata of ctx, else nil. The usual cause
// is that somebody copied all headers of an HTTP/1.1 request.
func checkMetadata(ctx context.Context) *Error {
	const bytesPerHeader = 32 // that HTTP/2 counts beside name and value
	md, _ := metadata.FromOutgoingContext(ctx)
	size := 0
	for name, values := range md {
		for _, value := range values {
			size += len(name) + len(value) + bytesPerHeader
		}
	}
	switch {
	case len(md["connection"]) > 0:
		return errUnsendable("HTTP/2 has no header connection")
	case len(md["host"]) > 1:
		return errUnsendable("there are several headers host")
	case size > maxMetadata:
		return errUnsendable(fmt.Sprintf("it has %d bytes, and nodes take %d", size, maxMetadata))
	}
	return nil
}

// grpc has no code of its own for a request that a proxy refuses, but these texts. Tests compare them with what it returns.
var (
	tooLarge = []string{"received from server: 413", "received from server: 414", "received from server: 431"}
	// These give no reason. If the caller has added metadata, that is the reason.
	badMetadata = []string{
		"received from server: 400", "error code: PROTOCOL_ERROR", "error code: COMPRESSION_ERROR", "error code: FRAME_SIZE_ERROR",
	}
)

// faultOfRequest returns an error of errUnsendable if a unary call with ctx has failed with e because of its request, and
// otherwise e. The status of such a call is INTERNAL or UNKNOWN, as if a server were broken. e.sent must be set.
func faultOfRequest(ctx context.Context, e *Error) *Error {
	if e.GRPC != codes.Internal && e.GRPC != codes.Unknown {
		return e
	}
	if wrong := checkMetadata(ctx); wrong != nil {
		return wrong
	}
	says := func(part string) bool { return strings.Contains(e.Message, part) }
	refusedByGRPC := e.GRPC == codes.Internal && !e.sent
	if refusedByGRPC || slices.ContainsFunc(tooLarge, says) || hasMetadata(ctx) && slices.ContainsFunc(badMetadata, says) {
		return errUnsendable(e.Message)
	}
	return e
}

// errUnsendable returns the error of a request that grpc or HTTP/2 refuses for this reason, so that no node sees it.
func errUnsendable(reason string) *Error {
	return &Error{
		Code: contract.InvalidRequest, GRPC: codes.InvalidArgument, unsendable: true,
		Message: "the request cannot be sent; check the outgoing metadata of its context: " + reason,
	}
}
