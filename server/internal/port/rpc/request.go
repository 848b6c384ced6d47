package rpc

import (
	"context"
	stdencoding "encoding"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // registers the codec that this one wraps
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// A request goes from its bytes to its handler here: unary asks grpc for the message, codec.Unmarshal hands the bytes to the request's
// receive method, which parses them, and unary begins the call and calls the handler.

// A receiver is a request that parses its message by itself.
type receiver interface {
	// receive takes and parses a message. It owns the buffer.
	receive(mem.Buffer)
}

// request is a pointer to the type that the codec makes of a request.
type request[I any] interface {
	*I
	receiver
	fault() error // why it could not be parsed; nil if it could
	free()
}

// A handler decides a parsed request. It returns a protobuf message or an encoded mem.Buffer.
type handler[P, R any] = func(*service, context.Context, *decide.Call, P) (R, error)

// A unaryCall has the memory of one call, which later calls reuse.
type unaryCall[I any] struct {
	request I
	call    decide.Call
}

// unary makes a method of the service from a handler. In contrast to a generated method it also counts and logs a request that
// does not parse, and names the field at fault. Before handle runs, unary begins the call; afterwards it ends the call and frees
// the request, so the result must not share the request's memory. Interceptors are not run. method gives the method its name, and
// its label in metrics. handle gets only requests without a fault.
func unary[I any, P request[I], R any](method metrics.Method, handle handler[P, R]) grpc.MethodDesc {
	pool := sync.Pool{New: func() any { return new(unaryCall[I]) }}
	return grpc.MethodDesc{
		MethodName: method.String(),
		Handler: func(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (_ any, err error) {
			s, memory := srv.(*service), pool.Get().(*unaryCall[I])
			in, c := P(&memory.request), &memory.call
			defer func() {
				in.free()
				*memory = unaryCall[I]{}
				pool.Put(memory)
			}()
			if err := decode(in); err != nil {
				return nil, err
			}
			id, hasID := requestIDOf(ctx)
			*c = s.decider.Begin(ctx, method, id)
			c.ReportRoutes()
			defer func() {
				if err != nil && (c.Rejected() || decide.IsRejection(err)) {
					stopSidecarRetries(ctx)
				}
				if hasID || err != nil && !c.Rejected() { // the log has no line for a single rejection
					sendRequestID(ctx, c.RequestID())
				}
			}()
			defer c.End(&err)
			if err := in.fault(); err != nil {
				return nil, err
			}
			return handle(s, ctx, c, in)
		},
	}
}

// message is a pointer to the type of a protobuf message.
type message[M any] interface {
	*M
	proto.Message
}

// fromAPI makes a handler from a function of package api.
func fromAPI[M any, P message[M], R any](handle func(*decide.Call, P) (R, error)) handler[*generatedRequest[M, P], R] {
	return func(_ *service, ctx context.Context, c *decide.Call, in *generatedRequest[M, P]) (R, error) {
		noteLeases(ctx, &in.message)
		return handle(c, &in.message)
	}
}

// generatedRequest is a request that protobuf parses.
type generatedRequest[M any, P message[M]] struct {
	rawMessage
	message M
}

// receive parses buffer into in.message, and frees buffer. If the message is malformed or has too many items or meters, it sets
// in.err. The message shares no memory with buffer.
func (in *generatedRequest[M, P]) receive(buffer mem.Buffer) {
	defer buffer.Free()
	b, m := buffer.ReadOnlyData(), P(&in.message)
	switch any(m).(type) {
	case *sluicev1.AcquireRequest:
		in.err = decide.CheckMeterCount(rpcerror.Field{}, itemsOf(b, runMetersField))
	case *sluicev1.AcquireAllRequest:
		in.err = checkRuns(b)
	case *sluicev1.ReleaseRequest:
		in.err = decide.CheckMeterCount(rpcerror.Field{}, itemsOf(b, usedMetersField))
	case *sluicev1.RenewRequest:
		in.err = checkCount(metrics.Renew, b)
	case *sluicev1.UsageRequest:
		in.err = checkUsage(b)
	}
	if in.err == nil && proto.Unmarshal(b, m) != nil {
		in.err = malformed(m, b)
	}
}

// checkCount returns an error if the request b of a method has too many items in its first field.
func checkCount(method metrics.Method, b []byte) error {
	return decide.CheckLength(method, max(itemsOf(b, 1), 1))
}

// maxUsageRequest is the size of the largest UsageRequest in bytes. It limits the memory of the quotas.
const maxUsageRequest = 4 << 20

// checkUsage returns an error if the encoded UsageRequest b is too large.
func checkUsage(b []byte) error {
	if len(b) > maxUsageRequest {
		return rpcerror.Field{Name: "organizations"}.OutOfRange("has %d bytes, must have at most %d", len(b), maxUsageRequest)
	}
	return checkCount(metrics.Usage, b)
}

// The numbers of the field meters in an AcquireRequest and in a ReleaseRequest.
const runMetersField, usedMetersField = 9, 3

// checkRuns returns an error if the encoded AcquireAllRequest b has too many runs, or one of them too many meters. A malformed or
// empty b is no error here.
func checkRuns(b []byte) error {
	err := checkCount(metrics.AcquireAll, b)
	for run := (rpcerror.Field{List: "runs"}); err == nil && len(b) > 0; {
		f, n := consumeField(b)
		if n < 0 {
			break
		}
		if b = b[n:]; f.is(1, protowire.BytesType) {
			err = decide.CheckMeterCount(run, itemsOf(f.bytes, runMetersField))
			run.Index++
		}
	}
	return err
}

// codec is protobuf's, with two differences. It hands our own requests to their handlers even if they do not parse, since
// grpc would answer INTERNAL before any handler runs, and with the bytes that they came in. And it writes an answer that is
// a mem.Buffer as it is. A request of another service gets its bytes if it has UnmarshalBinary.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2("proto")} }

// Marshal returns the bytes of v.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch v := v.(type) {
	case *checkResponse:
		return v.buffers[:], nil
	case mem.Buffer:
		return mem.BufferSlice{v}, nil
	}
	return c.CodecV2.Marshal(v)
}

// Unmarshal hands data to v by the first of receiveFrames, receive and UnmarshalBinary that takes it, and else parses it as
// protobuf. With the first two it returns nil even for a malformed message. The caller still owns data. UnmarshalBinary must not
// keep its bytes.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if in, ok := v.(framesReceiver); ok && in.receiveFrames(data) {
		return nil
	}
	if in, ok := v.(receiver); ok {
		in.receive(join(data))
		return nil
	}
	if in, ok := v.(stdencoding.BinaryUnmarshaler); ok {
		b := join(data)
		defer b.Free()
		return in.UnmarshalBinary(b.ReadOnlyData())
	}
	return c.CodecV2.Unmarshal(data, v)
}

// rawMessage is the part that all requests have: the bytes of the message, which parsed strings may share, and why it could not be parsed.
type rawMessage struct {
	err    error
	bytes  mem.Buffer
	frames mem.BufferSlice // instead of bytes until joined is called: see framesReceiver
}

func (m *rawMessage) fault() error { return m.err }

// hold keeps the bytes of a message until free. Before grpc fails a call that has two messages, it delivers both.
func (m *rawMessage) hold(b mem.Buffer) {
	m.free()
	m.bytes = b
}

// free gives the request's bytes back to their pool; parsed strings that share them become void. Call it when the call is over,
// or the batch of a stream. With nothing held, as at a second call, it does nothing.
func (m *rawMessage) free() {
	if m.bytes != nil {
		m.bytes.Free()
	}
	m.frames.Free()
	m.bytes, m.frames = nil, nil
}

// size returns how many bytes are held.
func (m *rawMessage) size() int {
	if m.bytes == nil {
		return m.frames.Len()
	}
	return m.bytes.Len()
}
