package stories

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const (
	anyPort = "127.0.0.1:0"
	// latency delays what a node sends to another. Without it no two calls would overlap in virtual time.
	latency = time.Millisecond
)

// A network is in memory. Nodes connect with Dial, and everyone else with DialContext, which has
// no latency.
type network struct{ gossiptest.Network }

func (n *network) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return slowConn{conn}, nil
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(latency)
	return c.Conn.Write(b)
}

func (w *world) listen() net.Listener {
	l, err := w.network.Listen(anyPort)
	w.must(err)
	w.t.Cleanup(func() { _ = l.Close() })
	return l
}

// serve serves h until the test ends, and returns its URL.
func (w *world) serve(h http.Handler) string {
	l, s := w.listen(), &http.Server{Handler: h}
	go s.Serve(l)
	w.t.Cleanup(func() { _ = s.Close() })
	return "http://" + l.Addr().String()
}

func (w *world) dialOption() grpc.DialOption { return grpc.WithContextDialer(w.network.Network.Dial) }

func (w *world) dialGRPC(node *server.Node) *grpc.ClientConn { return w.dial(node.Addr()) }

func (w *world) dial(address string) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+address, w.dialOption(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	w.must(err)
	w.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

type httpClient struct{ *http.Transport }

func (w *world) httpClient() httpClient {
	transport := &http.Transport{DialContext: w.network.DialContext, MaxIdleConnsPerHost: 1000}
	w.t.Cleanup(transport.CloseIdleConnections)
	return httpClient{transport}
}

// do returns a response and its whole body.
func (c httpClient) do(ctx context.Context, method, url string, h http.Header, body io.Reader) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, nil, err
	}
	req.Header = h
	req.Header.Set("Content-Type", "application/json")
	res, err := c.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res, text, err
}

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
