package rpc

import (
	"context"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// Field numbers. A method has the same number in StreamCall and in StreamCallResult.
const (
	callsField       = 5 // of a CheckStreamRequest
	callResultsField = 3 // of a CheckStreamResponse
	errorField       = 2 // of a StreamCallResult
	cancelField      = 8 // of a StreamCall
)

// sharedMethods has the methods that a StreamCall can have, by field number.
var sharedMethods = map[protowire.Number]*sharedMethod{
	4: shared(metrics.CheckAll, (*service).checkAll),
	5: shared(metrics.Acquire, fromAPI(api.Acquire)),
	6: shared(metrics.AcquireAll, fromAPI(api.AcquireAll)),
	7: shared(metrics.Release, fromAPI(api.Release)),
}

// A sharedMethod runs the handler of a unary method on an encoded request, and encodes the response.
type sharedMethod struct {
	name   metrics.Method
	handle func(s *service, ctx context.Context, c *decide.Call, request []byte) ([]byte, error)
}

func shared[I any, P request[I], R any](name metrics.Method, handle handler[P, R]) *sharedMethod {
	return &sharedMethod{name, func(s *service, ctx context.Context, c *decide.Call, request []byte) ([]byte, error) {
		in := P(new(I))
		defer in.free()
		in.receive(mem.SliceBuffer(request))
		if err := in.fault(); err != nil {
			return nil, err
		}
		response, err := handle(s, ctx, c, in)
		if err != nil {
			return nil, err
		}
		if encoded, ok := any(response).(mem.Buffer); ok {
			return encoded.ReadOnlyData(), nil
		}
		return proto.Marshal(any(response).(proto.Message))
	}}
}

// A sharedCall is a StreamCall: a call of a unary method that has arrived in a stream's batch.
type sharedCall struct {
	id        uint64
	timeoutMs uint32
	requestID string
	field     protowire.Number // of the oneof, or 0 if it is not set
	request   []byte
	size      int // of the encoded StreamCall

	// Set when the call starts.
	ctx    context.Context
	cancel context.CancelFunc // nil for a release, which always runs to its end
}

// parse returns false if b is not a StreamCall. c shares the memory of b.
func (c *sharedCall) parse(b []byte) bool {
	for c.size = len(b); len(b) > 0; {
		f, n := consumeField(b)
		if n < 0 || !f.text(3, &c.requestID) {
			return false
		}
		b = b[n:]
		f.uint64(1, &c.id)
		switch {
		case f.is(2, protowire.VarintType):
			c.timeoutMs = uint32(f.varint)
		case f.is(cancelField, protowire.VarintType) && f.varint != 0:
			c.field = cancelField
		case f.is(cancelField, protowire.VarintType):
			c.field = 0
		case f.typ == protowire.BytesType && sharedMethods[f.number] != nil:
			c.field, c.request = f.number, f.bytes
		}
	}
	return true
}

// validate returns an error if c, which is no cancellation, can't be started.
func (c *sharedCall) validate() error {
	if sharedMethods[c.field] == nil {
		return rpcerror.Field{Name: "request"}.Invalid("is required: set check_all, acquire, acquire_all or release")
	}
	return checkStreamTimeout(c.timeoutMs)
}

// submit gives the call its context, and submits it for admission unless it is a release. stream is
// the context of its stream.
func (c *sharedCall) submit(stream context.Context, messages *admission.Stream) {
	method, r := sharedMethods[c.field].name, streamedRequest(stream, c.timeoutMs)
	c.ctx = r
	if method == metrics.Release {
		r.Arrived = time.Now() // a release is worth doing even if it has waited in the socket
		messages.Skip(c.size)
		return
	}
	r.Context, c.cancel = context.WithCancel(stream)
	r.Work = workOf(method)
	r.Bytes = c.size
	if method != metrics.Acquire {
		r.Checks = min(max(itemsOf(c.request, 1), 1), limiter.MaxTogether)
	}
	messages.SubmitCall(r)
}

// run decides a call that has started, and returns the field of its StreamCallResult and that
// field's value.
func (c *sharedCall) run(s *service) (protowire.Number, []byte) {
	method := sharedMethods[c.field]
	call := s.decider.BeginInStream(c.ctx, method.name, c.requestID)
	call.ReportRoutes()
	response, err := func() (_ []byte, err error) {
		defer call.End(&err)
		return method.handle(s, c.ctx, &call, c.request)
	}()
	switch {
	case err == nil:
		return c.field, response
	case call.Rejected(): // the log has no line for a single rejection
		return errorField, encodeStatus(err)
	}
	return errorField, encodeStatus(withRequestID(err, call.RequestID()))
}

func withRequestID(err error, id string) error {
	detailed, failed := status.Convert(err).WithDetails(&errdetails.RequestInfo{RequestId: id})
	if failed != nil {
		return err
	}
	return detailed.Err()
}
