package stories

import (
	"context"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// losses are the responses of nodes that must not reach their caller.
type losses struct{ byKey sync.Map } // of func()

// lose drops the responses that grant a lease to key, until stop is called. It calls dropped for each.
func (l *losses) lose(key string, dropped func()) (stop func()) {
	l.byKey.Store(key, dropped)
	return func() { l.byKey.Delete(key) }
}

// drops reports whether res must not reach its caller. If so, it calls dropped.
func (l *losses) drops(req, res any) bool {
	if all, ok := req.(*sluicev1.AcquireAllRequest); ok {
		req = all.GetRuns()[0]
	}
	run, isRun := req.(*sluicev1.AcquireRequest)
	if grant, ok := res.(interface{ GetGranted() bool }); !isRun || !ok || !grant.GetGranted() {
		return false
	}
	dropped, lose := l.byKey.Load(run.GetKey())
	if lose {
		dropped.(func())()
	}
	return lose
}

// deliver returns nil if res may reach its caller. Otherwise it waits until the caller gives up.
func (l *losses) deliver(ctx context.Context, req, res any) error {
	if !l.drops(req, res) {
		return nil
	}
	proto.Reset(res.(proto.Message))
	<-ctx.Done()
	return status.FromContextError(ctx.Err()).Err()
}

func (l *losses) intercept(ctx context.Context, method string, req, res any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if err := invoke(ctx, method, req, res, conn, opts...); err != nil {
		return err
	}
	return l.deliver(ctx, req, res)
}

// interceptStream drops the results of calls in a stream. The client's messages have private types,
// so that must be done in its codec.
func (l *losses) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	opts = slices.Clone(opts)
	for i, o := range opts {
		if codec, ok := o.(grpc.ForceCodecV2CallOption); ok && strings.HasSuffix(method, "/CheckStream") {
			opts[i] = grpc.ForceCodecV2(&lossyCodec{CodecV2: codec.CodecV2, losses: l})
		}
	}
	return open(ctx, desc, conn, method, opts...)
}

type lossyCodec struct {
	encoding.CodecV2
	losses *losses
	calls  sync.Map // *sluicev1.StreamCall by ID
}

func (c *lossyCodec) Marshal(m any) (mem.BufferSlice, error) {
	data, err := c.CodecV2.Marshal(m)
	if err != nil {
		return nil, err
	}
	var req sluicev1.CheckStreamRequest
	err = proto.Unmarshal(data.Materialize(), &req)
	for _, call := range req.GetCalls() {
		c.calls.LoadOrStore(call.GetId(), call)
	}
	return data, err
}

func (c *lossyCodec) Unmarshal(data mem.BufferSlice, m any) error {
	var res sluicev1.CheckStreamResponse
	if err := proto.Unmarshal(data.Materialize(), &res); err != nil {
		return err
	}
	res.CallResults = slices.DeleteFunc(res.CallResults, func(r *sluicev1.StreamCallResult) bool {
		stored, _ := c.calls.LoadAndDelete(r.GetId())
		call, _ := stored.(*sluicev1.StreamCall)
		if all := call.GetAcquireAll(); all != nil {
			return c.losses.drops(all, r.GetAcquireAll())
		}
		return c.losses.drops(call.GetAcquire(), r.GetAcquire())
	})
	rest, err := proto.Marshal(&res)
	if err != nil {
		return err
	}
	return c.CodecV2.Unmarshal(mem.BufferSlice{mem.SliceBuffer(rest)}, m)
}
