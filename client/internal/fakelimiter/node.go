package fakelimiter

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A Node is one server of a Limiter.
type Node struct {
	// Address of the node; empty unless it belongs to a Cluster.
	Address string

	limiter *Limiter
	index   int // in Cluster.Nodes
	server  *grpc.Server
	serving sync.WaitGroup
	leaving chan struct{} // closed when streams must end
	leave   func()

	mu   sync.Mutex    // guards hung
	hung chan struct{} // closed when the node answers again; nil: it does
}

// newNode returns a node that is not served yet. It answers for f. index is its place in Cluster.Nodes, or 0 without a
// Cluster. Call serve to start it, and Stop to end it.
func newNode(f *Limiter, index int, opts ...grpc.ServerOption) *Node {
	n := &Node{limiter: f, index: index, leaving: make(chan struct{})}
	n.leave = sync.OnceFunc(func() { close(n.leaving) })
	n.server = grpc.NewServer(append([]grpc.ServerOption{
		grpc.WaitForHandlers(true), // so that nothing outlives a test
		grpc.UnaryInterceptor(n.intercept),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	}, opts...)...)
	sluicev1.RegisterRateLimiterServiceServer(n.server, &service{f, n})
	sluicev1.RegisterUsageServiceServer(n.server, &usageService{limiter: f})
	sluicev1.RegisterLivenessServiceServer(n.server, &livenessService{limiter: f})
	return n
}

// serve serves the node on l, in the background, until Stop or Leave is called.
func (n *Node) serve(l net.Listener) {
	n.serving.Go(func() { _ = n.server.Serve(l) })
}

// Stop ends the node at once, as if it was killed: connections break, and new ones are refused. A
// hung node doesn't respond to the calls that it holds. Stop waits for their handlers to return.
func (n *Node) Stop() {
	n.server.Stop()
	n.serving.Wait()
}

// Leave ends the node as a graceful shutdown does: calls under way are answered, streams end with UNAVAILABLE, and new
// connections are refused. It blocks until all that is done.
func (n *Node) Leave() {
	n.leave()
	n.server.GracefulStop()
	n.serving.Wait()
}

// Hang makes the node stop answering until Wake is called. Its connections stay open. It locks n.mu, and does not wait. For a
// node that hangs already it does nothing.
func (n *Node) Hang() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hung == nil {
		n.hung = make(chan struct{})
	}
}

// Wake makes the node answer again, also calls that came since Hang. It locks n.mu, and does not wait. For a node that does not
// hang it does nothing.
func (n *Node) Wake() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hung != nil {
		close(n.hung)
		n.hung = nil
	}
}

// waitUntilAwake blocks while the node hangs. It returns an error if ctx ends before. It locks n.mu.
func (n *Node) waitUntilAwake(ctx context.Context) error {
	n.mu.Lock()
	hung := n.hung
	n.mu.Unlock()
	if hung == nil {
		return nil
	}
	select {
	case <-hung:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// intercept records a unary call, and serves it between the hooks of its method. While the node hangs intercept waits
// first: a call whose caller gives up by then is not recorded.
func (n *Node) intercept(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if err := n.waitUntilAwake(ctx); err != nil {
		return nil, err
	}
	if info.FullMethod == sluicev1.LivenessService_Ping_FullMethodName {
		return handle(ctx, req)
	}
	call := Call{
		Method: info.FullMethod[strings.LastIndexByte(info.FullMethod, '/')+1:],
		Node:   n.index, Request: req.(proto.Message),
	}
	if ids := metadata.ValueFromIncomingContext(ctx, "x-request-id"); len(ids) > 0 {
		call.RequestID = strings.Join(ids, ",")
		_ = grpc.SetHeader(ctx, metadata.Pairs("x-request-id", call.RequestID))
	}
	n.limiter.record(call)
	return n.limiter.serve(ctx, call, func() (any, error) { return handle(ctx, req) })
}

type livenessService struct {
	sluicev1.UnimplementedLivenessServiceServer
	limiter *Limiter
}

// Ping responds with Limiter.WorthWaiting.
func (s *livenessService) Ping(context.Context, *sluicev1.PingRequest) (*sluicev1.PingResponse, error) {
	s.limiter.Pings.Add(1)
	return &sluicev1.PingResponse{WorthWaiting: s.limiter.WorthWaiting.Load()}, nil
}

// A service is the Limiter as one node serves it.
type service struct {
	*Limiter
	node *Node
}

// CheckStream answers each message as soon as its checks are decided, which may change the order. If a hook loses one
// check, its whole message gets no answer. It blocks until the client ends the stream, and returns nil; or until the node leaves,
// and returns UNAVAILABLE. An error of the hook CheckStream ends it at once.
func (s *service) CheckStream(stream grpc.BidiStreamingServer[sluicev1.CheckStreamRequest, sluicev1.CheckStreamResponse]) error {
	if err := s.runBefore(stream.Context(), "CheckStream", nil); err != nil {
		return err
	}
	requests := make(chan *sluicev1.CheckStreamRequest)
	ended := make(chan struct{})
	go func() {
		for {
			req, err := stream.Recv()
			if err != nil {
				close(ended)
				return
			}
			select {
			case requests <- req:
			case <-s.node.leaving:
				return
			case <-stream.Context().Done():
				return
			}
		}
	}()
	var (
		batches sync.WaitGroup
		sending sync.Mutex
	)
	defer batches.Wait()
	send := func(res *sluicev1.CheckStreamResponse) {
		sending.Lock()
		defer sending.Unlock()
		if res != nil {
			_ = stream.Send(res)
		}
	}
	calls := streamCalls{service: s, send: send, running: &batches}
	for {
		select {
		case req := <-requests:
			if len(req.GetCalls()) == 0 {
				batches.Go(func() { send(s.answer(stream.Context(), req)) })
			} else {
				calls.start(stream.Context(), req)
			}
		case <-ended:
			return nil
		case <-stream.Context().Done(): // the reader may have left for that
			return nil
		case <-s.node.leaving:
			batches.Wait()
			return status.Error(codes.Unavailable, "the node is shutting down")
		}
	}
}

// answer records the checks of one message, and decides them in order, each between the hooks of Check. The response has a
// decision or an error for each. answer blocks while the node hangs or a hook runs. It returns nil if ctx ends or the
// message's timeout passes before: send nothing then. Checks that were decided by then stay counted.
func (s *service) answer(ctx context.Context, req *sluicev1.CheckStreamRequest) *sluicev1.CheckStreamResponse {
	if ms := req.GetTimeoutMs(); ms > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
		defer cancel()
	}
	if s.node.waitUntilAwake(ctx) != nil {
		return nil
	}
	res := &sluicev1.CheckStreamResponse{Sequence: req.GetSequence()}
	calls := make([]Call, len(req.GetChecks()))
	for i, check := range req.GetChecks() { // all have arrived, however long the first of them takes
		calls[i] = Call{Method: "Check", Stream: true, Sequence: req.GetSequence(), Node: s.node.index, RequestID: check.GetRequestId(), Request: check}
		s.record(calls[i])
	}
	if s.Turns != nil {
		s.Turns <- struct{}{}
		defer func() { <-s.Turns }()
	}
	for i, check := range req.GetChecks() {
		one, err := s.serve(ctx, calls[i], func() (any, error) { return s.Check(ctx, check) })
		if ctx.Err() != nil {
			return nil
		}
		r := &sluicev1.CheckResult{}
		if err != nil {
			r.Result = &sluicev1.CheckResult_Error{Error: status.Convert(err).Proto()}
		} else {
			r.Result = &sluicev1.CheckResult_Decision{Decision: one.(*sluicev1.CheckResponse).GetDecision()}
		}
		res.Results = append(res.Results, r)
	}
	return res
}
