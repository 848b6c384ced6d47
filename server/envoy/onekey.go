package envoy

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"unicode/utf8"
	"unsafe"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/decide"
	"github.com/overten/sluice/server/metrics"
)

// Most requests for the rate limit service have one descriptor with an API key, which the policy allows. These are read, decided and answered
// here, without protobuf's messages. All others go to rateLimit.shouldRateLimit, which gives the same answers.

// A rateLimitRequest is a RateLimitRequest.
type rateLimitRequest struct {
	onlyMessage bool                          // ReadUsual takes no usual request
	message     *ratelimitv3.RateLimitRequest // nil: the request is the usual one, and the fields below have it

	err   error // why the request is refused
	bytes mem.Buffer
	check decide.Item // its strings are in bytes
}

// Message returns the message for requests that ReadUsual does not take.
func (r *rateLimitRequest) Message() proto.Message {
	r.message = new(ratelimitv3.RateLimitRequest)
	return r.message
}

// A request may have so many descriptors, and so many entries in all of them. Envoy sends a descriptor for each of its configured actions. The many
// that fit into a message would hold up the calls of others, and take a hundred times its memory.
const (
	maxDescriptors = 1000
	maxEntries     = 100_000
)

// ReadUsual reads an encoded RateLimitRequest, and keeps b until free is called. It returns false if the request is neither the usual one nor
// refused.
func (r *rateLimitRequest) ReadUsual(b mem.Buffer) bool {
	r.free() // a client may send two messages: grpc fails the call, but reads both before
	*r = rateLimitRequest{onlyMessage: r.onlyMessage}
	if b.Len() > 2*maxDescriptors { // else there are no more: each takes two bytes
		if r.err = checkSize(b.ReadOnlyData()); r.err != nil {
			r.bytes = b
			return true
		}
	}
	if r.onlyMessage {
		return false
	}
	r.check = decide.Item{Cost: 1, HasCost: true, Period: true}
	hasDomain, hasDescriptor := false, false
	ok := eachField(b.ReadOnlyData(), func(number protowire.Number, varint uint64, part []byte) bool {
		switch {
		case number == 1 && len(part) > 0:
			hasDomain = true
			return utf8.Valid(part)
		case number == 2 && part != nil && !hasDescriptor:
			hasDescriptor = true
			return eachField(part, func(number protowire.Number, _ uint64, entry []byte) bool {
				return number == 1 && entry != nil && r.readEntry(entry)
			})
		case number == 3 && part == nil:
			r.check.Cost = max(1, uint32(varint))
			return true
		}
		return false
	})
	if !ok || !hasDomain || !contract.ValidAPIKey(r.check.Key) {
		return false
	}
	r.bytes = b
	return true
}

// checkSize returns an error if an encoded RateLimitRequest has too many descriptors or entries.
func checkSize(b []byte) error {
	descriptors, entries := 0, 0
	eachOf(b, 2, func(descriptor []byte) {
		descriptors++
		eachOf(descriptor, 1, func([]byte) { entries++ })
	})
	switch {
	case descriptors > maxDescriptors:
		return invalid("descriptors", fmt.Sprintf("has %d items, must have at most %d", descriptors, maxDescriptors))
	case entries > maxEntries:
		return invalid("descriptors", fmt.Sprintf("have %d entries in all, must have at most %d", entries, maxEntries))
	}
	return nil
}

// eachOf calls f with each field of that number that holds bytes, whatever fields are between them.
func eachOf(b []byte, number protowire.Number, f func(part []byte)) {
	for len(b) > 0 {
		of, typ, tag := protowire.ConsumeTag(b)
		if tag < 0 {
			return
		}
		length := protowire.ConsumeFieldValue(of, typ, b[tag:])
		if length < 0 {
			return
		}
		if of == number && typ == protowire.BytesType {
			part, _ := protowire.ConsumeBytes(b[tag:])
			f(part)
		}
		b = b[tag+length:]
	}
}

// readEntry reads an Entry. It returns false if that is the second of its kind, or names an empty key or tier.
func (r *rateLimitRequest) readEntry(b []byte) bool {
	var key, value []byte
	ok := eachField(b, func(number protowire.Number, _ uint64, part []byte) bool {
		switch number {
		case 1:
			key = part
		case 2:
			value = part
		}
		return number <= 2 && part != nil && utf8.Valid(part)
	})
	var to *string
	switch string(key) {
	case keyEntry:
		to = &r.check.Key
	case tierEntry:
		to = &r.check.Tier
	default:
		return ok
	}
	if !ok || *to != "" || len(value) == 0 {
		return false
	}
	*to = unsafe.String(unsafe.SliceData(value), len(value))
	return true
}

// free frees the request's bytes.
func (r *rateLimitRequest) free() {
	if r.bytes != nil {
		r.bytes.Free()
	}
}

// limitOneKey answers the usual request.
func (s *rateLimit) limitOneKey(ctx context.Context, req *rateLimitRequest) (mem.Buffer, error) {
	var results [1]decide.Result
	if _, err := s.decideEach(ctx, metrics.Check, []decide.Item{req.check}, results[:]); err != nil {
		return nil, descriptorError(err, 0)
	}
	d := &results[0]
	if !d.Allowed || d.Limit == 0 {
		return s.answer([]*decide.Result{d}), nil
	}
	b := appendNumber(make([]byte, 0, 256), 1, uint64(ratelimitv3.RateLimitResponse_OK))
	b = appendSmall(b, 2, func(b []byte) []byte {
		return appendStatus(b, d)
	})
	for i, value := range [...]uint64{uint64(d.Limit), uint64(d.Remaining), uint64(d.ResetUnix)} {
		var digits [20]byte
		b = appendHeader(b, numberHeaders[i], strconv.AppendUint(digits[:0], value, 10))
	}
	return mem.SliceBuffer(b), nil
}

// numberHeaders are the headers of an allowed request, sorted.
var numberHeaders = [...]string{
	http.CanonicalHeaderKey(contract.HeaderLimit), http.CanonicalHeaderKey(contract.HeaderRemaining), http.CanonicalHeaderKey(contract.HeaderReset),
}
