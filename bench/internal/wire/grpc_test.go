package wire

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// fakeNode chooses its response by the key. By default it returns the key in the decision.
type fakeNode struct {
	sluicev1.UnimplementedRateLimiterServiceServer
	hanging chan context.Context
}

func (n fakeNode) Check(ctx context.Context, r *sluicev1.CheckRequest) (*sluicev1.CheckResponse, error) {
	switch r.GetKey() {
	case "overloaded":
		return nil, rpcerror.Overloaded()
	case "down":
		return nil, status.Error(codes.Unavailable, "down")
	case "hang":
		n.hanging <- ctx
		<-ctx.Done()
	}
	return &sluicev1.CheckResponse{Decision: &sluicev1.Decision{DeniedBy: r.GetKey()}}, nil
}

func dialFakeNode(t *testing.T, options ...grpc.ServerOption) (*GRPC, *grpc.Server, fakeNode) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, node := grpc.NewServer(options...), fakeNode{hanging: make(chan context.Context, 1)}
	sluicev1.RegisterRateLimiterServiceServer(server, node)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	client, err := DialGRPC(t.Context(), net.Dialer{}, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client, server, node
}

func check(key string) Call {
	return Call{
		Method:  sluicev1.RateLimiterService_Check_FullMethodName,
		Request: &sluicev1.CheckRequest{Key: key}, Deadline: time.Now().Add(testwait.Deadline),
	}
}

// sendCopies sends a call n times at once, and returns a function that checks all outcomes.
func sendCopies(t *testing.T, client Client, call Call, n int) (expect func(Outcome)) {
	outcomes := make(chan Outcome, n)
	call.Done = func(o Outcome, _ error) { outcomes <- o }
	for range n {
		client.Send(call)
	}
	return func(want Outcome) {
		t.Helper()
		for range n {
			if got := testwait.Receive(t, "an outcome", outcomes); got != want {
				t.Fatalf("outcome %v, want %v", got, want)
			}
		}
	}
}

func TestGRPCOutcomes(t *testing.T) {
	client, _, _ := dialFakeNode(t)
	for key, want := range map[string]Outcome{"good": Served, "overloaded": Rejected, "down": Failed} {
		call, response := check(key), new(sluicev1.CheckResponse)
		call.Response = response
		if got, err := Do(client, call); got != want || (response.GetDecision().GetDeniedBy() == key) != (want == Served) {
			t.Errorf("%s: outcome %v, error %v, response %v; want outcome %v", key, got, err, response, want)
		}
	}
}

// A rejection from a tap has only trailers, which RST_STREAM follows.
func TestGRPCEarlyRejection(t *testing.T) {
	client, _, _ := dialFakeNode(t, grpc.InTapHandle(func(ctx context.Context, _ *tap.Info) (context.Context, error) {
		return ctx, rpcerror.Overloaded()
	}))
	sendCopies(t, client, check("good"), 100)(Rejected)
}

func TestGRPCWaitsForStreamsAndWindows(t *testing.T) {
	const size = 8 << 10
	for _, streams := range []uint32{2, 100} {
		client, _, _ := dialFakeNode(t, grpc.MaxConcurrentStreams(streams), grpc.StaticConnWindowSize(defaultWindow))
		sendCopies(t, client, check(strings.Repeat("k", size)), 2*receiveWindow/size)(Served)
	}
}

func TestGRPCCancelsAtTheDeadline(t *testing.T) {
	client, _, node := dialFakeNode(t, grpc.MaxConcurrentStreams(1))
	expect := sendCopies(t, client, check("hang"), 1)
	ctx := testwait.Receive(t, "the call", node.hanging)
	if _, ok := ctx.Deadline(); !ok {
		t.Error("the server got no deadline")
	}
	queued := check("good")
	queued.Deadline = time.Now().Add(time.Millisecond)
	sendCopies(t, client, queued, 1)(TimedOut)

	client.mu.Lock()
	client.inFlight[1].timer.Reset(0) // as if the deadline had come, but only for the client
	client.mu.Unlock()
	expect(TimedOut)
	if testwait.Receive(t, "the cancellation", ctx.Done()); ctx.Err() != context.Canceled {
		t.Errorf("the server's call ended with %v", ctx.Err())
	}
	sendCopies(t, client, check("good"), 1)(Served)
}

func TestGRPCCallsFailWithTheirConnection(t *testing.T) {
	client, server, node := dialFakeNode(t, grpc.MaxConcurrentStreams(1))
	expect := sendCopies(t, client, check("hang"), 2)
	testwait.Receive(t, "the call", node.hanging)
	server.Stop()
	expect(Failed)
	sendCopies(t, client, check("good"), 1)(Failed)
}
