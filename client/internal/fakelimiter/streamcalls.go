package fakelimiter

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// streamCalls serves the calls in one stream. Each runs between the hooks of its method, like a unary call.
type streamCalls struct {
	service *service
	send    func(*sluicev1.CheckStreamResponse)
	running *sync.WaitGroup
	cancels sync.Map // context.CancelFunc by call ID
}

// start starts or cancels the calls of a message. A call that times out gets no result until it is
// canceled, so that a hook can lose a response.
func (s *streamCalls) start(ctx context.Context, req *sluicev1.CheckStreamRequest) {
	for _, call := range req.GetCalls() {
		if call.GetCancel() {
			s.cancel(ctx, call.GetId())
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, time.Duration(call.GetTimeoutMs())*time.Millisecond)
		s.cancels.Store(call.GetId(), cancel)
		s.running.Go(func() {
			defer cancel()
			if result := s.run(ctx, req.GetSequence(), call); ctx.Err() == nil {
				s.finish(result)
			}
		})
	}
}

func (s *streamCalls) cancel(ctx context.Context, id uint64) {
	if cancel, ok := s.cancels.Load(id); ok {
		cancel.(context.CancelFunc)()
	}
	s.running.Go(func() {
		if s.service.node.waitUntilAwake(ctx) == nil {
			canceled := status.New(codes.Unavailable, "the call was canceled").Proto()
			s.finish(&sluicev1.StreamCallResult{Id: id, Result: &sluicev1.StreamCallResult_Error{Error: canceled}})
		}
	})
}

// finish sends a result, unless its call already has one.
func (s *streamCalls) finish(result *sluicev1.StreamCallResult) {
	if _, open := s.cancels.LoadAndDelete(result.GetId()); open {
		s.send(&sluicev1.CheckStreamResponse{CallResults: []*sluicev1.StreamCallResult{result}})
	}
}

func (s *streamCalls) run(ctx context.Context, sequence uint64, c *sluicev1.StreamCall) *sluicev1.StreamCallResult {
	f, result := s.service, &sluicev1.StreamCallResult{Id: c.GetId()}
	if f.node.waitUntilAwake(ctx) != nil {
		return nil
	}
	method, request, handle := methodOf(ctx, f.Limiter, c)
	call := Call{
		Method: method, Stream: true, Sequence: sequence, Node: f.node.index,
		RequestID: c.GetRequestId(), Request: request,
	}
	f.record(call)
	response, err := f.serve(ctx, call, handle)
	if err != nil {
		result.Result = &sluicev1.StreamCallResult_Error{Error: status.Convert(err).Proto()}
		return result
	}
	switch r := response.(type) {
	case *sluicev1.CheckAllResponse:
		result.Result = &sluicev1.StreamCallResult_CheckAll{CheckAll: r}
	case *sluicev1.AcquireResponse:
		result.Result = &sluicev1.StreamCallResult_Acquire{Acquire: r}
	case *sluicev1.AcquireAllResponse:
		result.Result = &sluicev1.StreamCallResult_AcquireAll{AcquireAll: r}
	case *sluicev1.ReleaseResponse:
		result.Result = &sluicev1.StreamCallResult_Release{Release: r}
	}
	return result
}

func methodOf(ctx context.Context, f *Limiter, c *sluicev1.StreamCall) (string, proto.Message, func() (any, error)) {
	switch r := c.GetRequest().(type) {
	case *sluicev1.StreamCall_CheckAll:
		return "CheckAll", r.CheckAll, func() (any, error) { return f.CheckAll(ctx, r.CheckAll) }
	case *sluicev1.StreamCall_Acquire:
		return "Acquire", r.Acquire, func() (any, error) { return f.Acquire(ctx, r.Acquire) }
	case *sluicev1.StreamCall_AcquireAll:
		return "AcquireAll", r.AcquireAll, func() (any, error) { return f.AcquireAll(ctx, r.AcquireAll) }
	}
	return "Release", c.GetRelease(), func() (any, error) { return f.Release(ctx, c.GetRelease()) }
}
