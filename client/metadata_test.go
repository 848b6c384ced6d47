package client_test

import (
	"context"
	"maps"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/tap"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/testwait"
)

const sampledTrace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

// receivedMetadata records the metadata of all calls and streams that reach a server.
type receivedMetadata struct {
	mu       sync.Mutex // guards byMethod
	byMethod map[string][]metadata.MD
}

// record leaves out the headers that gRPC itself adds.
func (r *receivedMetadata) record(ctx context.Context, info *tap.Info) (context.Context, error) {
	md := info.Header.Copy()
	for _, name := range []string{":authority", "content-type", "user-agent", "grpc-accept-encoding"} {
		md.Delete(name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	method := path.Base(info.FullMethodName)
	r.byMethod[method] = append(r.byMethod[method], md)
	return ctx, nil
}

func (r *receivedMetadata) all() map[string][]metadata.MD {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.byMethod)
}

// recordedClient returns a client with a token, and the metadata that its node receives.
func recordedClient(t *testing.T) (*client.Client, *receivedMetadata) {
	received := &receivedMetadata{byMethod: map[string][]metadata.MD{}}
	limiter := fakelimiter.Start(t, grpc.InTapHandle(received.record))
	limiter.Report = echoID
	token := client.WithToken(func() string { return "own" })
	return newClient(t, limiter, token, client.WithTimeout(testwait.Deadline)), received
}

// withCallersMetadata adds what a service may pass on from its own caller.
func withCallersMetadata(ctx context.Context) context.Context {
	ctx = metadata.NewOutgoingContext(ctx, metadata.Pairs("authorization", "Bearer sk_live_abc", "cookie", "a=b"))
	return metadata.AppendToOutgoingContext(ctx, "x-sluice-looked-up", "1", "x-sluice-timeout-ms", "1")
}

// callEveryMethod makes each kind of call with ctx, and waits for a renewal in the background.
func callEveryMethod(ctx context.Context, t *testing.T, c *client.Client, received *receivedMetadata) {
	t.Helper()
	if err := c.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	for name, ask := range ways {
		if _, err := ask(ctx, c, client.CheckRequest{Key: name}); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	if _, err := c.Usage(ctx, client.Organization{ID: "org"}); err != nil {
		t.Fatal(err)
	}
	g, err := c.Acquire(ctx, client.AcquireRequest{Key: "renewed", TTL: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "a renewal", func() bool { return len(received.all()["Renew"]) > 0 })
	if err := g.Lease.Release(ctx); err != nil {
		t.Fatal(err)
	}
}

func TestCallersMetadataReachesNoNode(t *testing.T) {
	t.Parallel()
	c, received := recordedClient(t)
	callEveryMethod(withCallersMetadata(t.Context()), t, c, received)
	want := metadata.Pairs("authorization", "Bearer own")
	for method, calls := range received.all() {
		for _, md := range calls {
			if !maps.EqualFunc(md, want, slices.Equal) {
				t.Errorf("%s has the metadata %v, want %v", method, md, want)
			}
		}
	}
	if len(received.all()["CheckStream"]) == 0 {
		t.Error("metadata that isn't sent kept the check off the shared stream")
	}
}

func TestTraceAndRequestIDReachTheNode(t *testing.T) {
	t.Parallel()
	c, received := recordedClient(t)
	trace := []string{"traceparent", sampledTrace, "tracestate", "a=1"}
	ctx := metadata.AppendToOutgoingContext(withCallersMetadata(t.Context()), trace...)
	callEveryMethod(client.WithRequestID(ctx, "req-1"), t, c, received)
	want := metadata.Pairs(append(trace, "authorization", "Bearer own", "x-request-id", "req-1")...)
	for _, method := range []string{"Check", "CheckAll", "Acquire", "AcquireAll", "Release", "Usage"} {
		calls := received.all()[method]
		if len(calls) == 0 || !maps.EqualFunc(calls[0], want, slices.Equal) {
			t.Errorf("%s has the metadata %v, want %v", method, calls, want)
		}
	}
}

func TestRequestIDInMetadata(t *testing.T) {
	for own, want := range map[string]string{"": "passed-on", "own": "own"} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "x-request-id", "passed-on")
			if _, err := newClient(t, limiter).Check(client.WithRequestID(ctx, own), client.CheckRequest{Key: "k"}); err != nil {
				t.Fatal(err)
			}
			if got := limiter.Calls("Check")[0].RequestID; got != want {
				t.Errorf("the request id is %q, want %q", got, want)
			}
		})
	}
}
