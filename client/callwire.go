package client

import (
	"cmp"
	"time"

	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The field numbers of the oneofs in StreamCall and StreamCallResult.
const (
	errorField      = 2
	checkAllField   = 4
	acquireField    = 5
	acquireAllField = 6
	releaseField    = 7
	cancelField     = 8
)

// maxSharedBytes is the size of the largest request that shares a stream. A full message then stays
// below the 8 MiB that a node accepts.
const maxSharedBytes = 3 << 10

// A sharedRequest is a request of CheckAll, Acquire, AcquireAll or Release, encoded for a stream.
type sharedRequest struct {
	field     protowire.Number
	requestID string
	encoded   []byte
}

// encodeCall returns nil if req needs a unary call. That includes a request that can't be encoded,
// which must not fail the other calls of a message.
func encodeCall(req any, requestID string) *sharedRequest {
	var field protowire.Number
	switch req.(type) {
	case *sluicev1.CheckAllRequest:
		field = checkAllField
	case *sluicev1.AcquireRequest:
		field = acquireField
	case *sluicev1.AcquireAllRequest:
		field = acquireAllField
	case *sluicev1.ReleaseRequest:
		field = releaseField
	default:
		return nil
	}
	encoded, err := proto.Marshal(req.(proto.Message))
	if err != nil || len(encoded) > maxSharedBytes {
		return nil
	}
	return &sharedRequest{field, requestID, encoded}
}

// A streamCall is a StreamCall.
type streamCall struct {
	id      uint64
	timeout time.Duration
	request *sharedRequest // nil cancels the call with this id
}

// size returns the size of the encoded StreamCall.
func (c *streamCall) size() int {
	n := 1 + protowire.SizeVarint(c.id)
	if c.request == nil {
		return n + 2
	}
	if id := c.request.requestID; id != "" {
		n += 1 + protowire.SizeBytes(len(id))
	}
	return n + 1 + protowire.SizeVarint(uint64(c.timeout.Milliseconds())) + 1 + protowire.SizeBytes(len(c.request.encoded))
}

// append appends c to a CheckStreamRequest. Neither its id nor its timeout in milliseconds may be 0.
func (c *streamCall) append(b []byte) []byte {
	b = protowire.AppendVarint(protowire.AppendTag(b, 5, protowire.BytesType), uint64(c.size()))
	b = appendUint(b, 1, c.id)
	if c.request == nil {
		return appendUint(b, cancelField, 1)
	}
	b = appendUint(b, 2, uint64(c.timeout.Milliseconds()))
	if id := c.request.requestID; id != "" {
		b = protowire.AppendString(protowire.AppendTag(b, 3, protowire.BytesType), id)
	}
	return protowire.AppendBytes(protowire.AppendTag(b, c.request.field, protowire.BytesType), c.request.encoded)
}

// A callResult is a StreamCallResult.
type callResult struct {
	id    uint64
	field protowire.Number // of the oneof, or 0 if it is not set
	value proto.Message
}

// parse returns false if b is not a StreamCallResult. It keeps nothing of b.
func (r *callResult) parse(b []byte) bool {
	return eachField(b, func(f field) bool {
		if f.is(1, protowire.VarintType) {
			r.id = f.varint
		}
		value := newResultValue(f.number)
		if value == nil || f.typ != protowire.BytesType {
			return true
		}
		r.field, r.value = f.number, value
		return proto.Unmarshal(f.bytes, value) == nil
	})
}

// newResultValue returns an empty message for a field of the oneof, and nil for any other field.
func newResultValue(field protowire.Number) proto.Message {
	switch field {
	case errorField:
		return new(statuspb.Status)
	case checkAllField:
		return new(sluicev1.CheckAllResponse)
	case acquireField:
		return new(sluicev1.AcquireResponse)
	case acquireAllField:
		return new(sluicev1.AcquireAllResponse)
	case releaseField:
		return new(sluicev1.ReleaseResponse)
	}
	return nil
}

// sendTo passes the result, which came from n, to the waiting caller of t.
func (r *callResult) sendTo(t *try, n *node) {
	request := t.call.shared
	failure, _ := r.value.(*statuspb.Status)
	switch code := codes.Code(failure.GetCode()); {
	case r.field == request.field:
		n.noteAnswer(time.Now())
		t.sendResponse(n, r.value)
	case code == codes.OK:
		t.send(report{node: n, err: errIncomplete("CheckStream")})
	case code == codes.ResourceExhausted:
		t.decline(n)
	default:
		e := readStatus(failure)
		e.RequestID, e.sent = cmp.Or(e.RequestID, request.requestID), true
		if e.showsWorkingNode() {
			n.noteAnswer(time.Now())
		}
		t.send(report{node: n, err: e})
	}
}
