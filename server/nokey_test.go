package server_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testrand"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const withoutDirectory = `
tiers:
  free: {windows: [{limit: 3, per: 1m}], concurrent: 2}
  pro: {windows: [{limit: 60, per: 1m}], concurrent: 10}
default_tier: free
`

var withDirectory = withoutDirectory + `
keys:
  - {sha256: "` + policy.HashKey("a key that nobody uses") + `", tier: pro, status: active}
`

// TestNoKeyInLogOrErrors sends a node keys in every way that there is, and requires that no piece of a key is in its log or in an error.
func TestNoKeyInLogOrErrors(t *testing.T) {
	for name, file := range map[string]string{"directory": withDirectory, "no directory": withoutDirectory, "over TLS": withDirectory} {
		t.Run(name, func(t *testing.T) {
			p, err := policy.Parse([]byte(file))
			if err != nil {
				t.Fatal(err)
			}
			log, creds := new(testlog.Log), insecure.NewCredentials()
			config := server.Config{GRPC: "127.0.0.1:0", Policy: p, MaxKeys: 10_000, Log: log.Logger(slog.LevelDebug)}
			var client *tls.Config
			if name == "over TLS" {
				authority := pkitest.New(t, "ours")
				pair := authority.Issue("node.test")
				client = authority.Client(nil)
				client.NextProtos = []string{"h2"}
				creds, config.Ports.GRPC.Cert, config.Ports.GRPC.Key = credentials.NewTLS(client), pair.Cert, pair.Key
			}
			node, err := server.Start(config)
			if err != nil {
				t.Fatal(err)
			}
			k := &traffic{t: t, random: testrand.New(t), texts: make(map[string]string), dial: func() (net.Conn, error) { return net.Dial("tcp", node.Addr()) }}
			if client != nil {
				k.dial = func() (net.Conn, error) { return tls.Dial("tcp", node.Addr(), client) }
			}
			if k.conn, err = grpc.NewClient(node.Addr(), grpc.WithTransportCredentials(creds)); err != nil {
				t.Fatal(err)
			}
			k.RateLimiterServiceClient = sluicev1.NewRateLimiterServiceClient(k.conn)
			k.drive()
			if err := errors.Join(k.conn.Close(), node.Shutdown(t.Context())); err != nil {
				t.Errorf("the node ended with %v", err)
			}
			if !strings.Contains(log.String(), "call failed") {
				t.Errorf("the log is not at debug level: %s", log)
			}
			k.wantNoKey(log.String())
		})
	}
}

// traffic sends calls with keys to a node.
type traffic struct {
	t *testing.T
	sluicev1.RateLimiterServiceClient
	conn *grpc.ClientConn
	dial func() (net.Conn, error) // a further connection

	mu     sync.Mutex
	random *rand.Rand
	texts  map[string]string // the keys, by where each was sent
}

// key returns a key that was not used before.
func (k *traffic) key(name string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	key := "sk_live_"
	for range 52 {
		key += string(rune('A' + k.random.IntN(26)))
	}
	k.texts[fmt.Sprintf("%s (%d)", name, len(k.texts))] = strings.TrimPrefix(key, "sk_live_")
	return key
}

func (k *traffic) checks(name string, n int) []*sluicev1.CheckRequest {
	checks := make([]*sluicev1.CheckRequest, n)
	for i := range checks {
		checks[i] = &sluicev1.CheckRequest{Key: k.key(name)}
	}
	return checks
}

// drive sends keys in every kind of call.
func (k *traffic) drive() {
	k.unhandled()
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 25 {
				k.want(codes.OK, k.check(&sluicev1.CheckRequest{Key: k.key("check")}))
			}
		})
	}
	wg.Wait()
	denied := k.key("denied")
	for range 5 {
		k.want(codes.OK, k.check(&sluicev1.CheckRequest{Key: denied}))
	}
	k.want(codes.OK, k.check(&sluicev1.CheckRequest{Key: k.key("explained"), Tier: "pro", Explain: true}))
	k.want(codes.OK, k.check(&sluicev1.CheckRequest{Key: k.key("peek"), Cost: proto.Uint32(0)}))
	k.want(codes.InvalidArgument, k.check(&sluicev1.CheckRequest{Key: k.key("unknown tier"), Tier: "gold"}))
	k.want(codes.InvalidArgument, k.check(&sluicev1.CheckRequest{Key: k.key("bad cost"), Cost: proto.Uint32(1 << 31)}))
	k.want(codes.InvalidArgument, k.check(&sluicev1.CheckRequest{Key: "k", Tier: k.key("as tier")}))
	k.want(codes.InvalidArgument, k.check(&sluicev1.CheckRequest{Key: k.key("too long") + strings.Repeat("x", 256)}))
	k.malformed()
	k.batches()
	k.stream()
	for i := range 3 {
		req := &sluicev1.AcquireRequest{Key: k.key("acquire"), RunId: fmt.Sprint("r", i), TtlMs: 600_000, RequestCost: proto.Uint32(1)}
		k.want(codes.OK, k.acquire(req))
		k.want(codes.OK, k.acquire(req))
		req.TaskId = "another"
		k.want(codes.AlreadyExists, k.acquire(req))
	}
	k.want(codes.InvalidArgument, k.acquire(&sluicev1.AcquireRequest{Key: k.key("no run"), TtlMs: 1000}))
	k.want(codes.InvalidArgument, k.acquire(&sluicev1.AcquireRequest{Key: k.key("bad ttl"), RunId: "r"}))
}

// unhandled sends keys in calls that never reach a handler.
func (k *traffic) unhandled() {
	for range 3 {
		k.abandon(k.key("abandoned"))
	}
	twice, err := k.conn.NewStream(k.t.Context(), &grpc.StreamDesc{ClientStreams: true}, sluicev1.RateLimiterService_Check_FullMethodName)
	if err != nil {
		k.t.Fatal(err)
	}
	for range 2 {
		_ = twice.SendMsg(&sluicev1.CheckRequest{Key: k.key("one of two messages")})
	}
	_ = twice.CloseSend()
	k.want(codes.Internal, twice.RecvMsg(new(sluicev1.CheckResponse)))
	_, err = k.Check(k.t.Context(), &sluicev1.CheckRequest{Key: k.key("compressed")}, grpc.UseCompressor(gzip.Name))
	k.want(codes.Unimplemented, err)
}

// abandon sends a check and cancels it. At that time the node has read the message, but does not know yet whether
// another follows.
func (k *traffic) abandon(key string) {
	conn, err := k.dial()
	if err != nil {
		k.t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, http2.ClientPreface)
	f := http2.NewFramer(conn, conn)
	_ = f.WriteSettings()
	var header bytes.Buffer
	encoder := hpack.NewEncoder(&header)
	for _, field := range []hpack.HeaderField{
		{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: "http"}, {Name: ":authority", Value: "node"},
		{Name: ":path", Value: sluicev1.RateLimiterService_Check_FullMethodName}, {Name: "content-type", Value: "application/grpc"},
	} {
		_ = encoder.WriteField(field)
	}
	_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: header.Bytes(), EndHeaders: true})
	message := "\x0a" + string(rune(len(key))) + key
	_ = f.WriteData(1, false, append([]byte{0, 0, 0, 0, byte(len(message))}, message...))
	// Send only the length of a second message, of 1 MiB. The node widens the window for it once it has read the first.
	_ = f.WriteData(1, false, []byte{0, 0, 0x10, 0, 0})
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			k.t.Fatal(err)
		}
		if frame.Header().Type == http2.FrameWindowUpdate && frame.Header().StreamID == 1 {
			break
		}
	}
	_ = f.WriteRSTStream(1, http2.ErrCodeCancel)
}

// malformed sends keys in requests that cannot be parsed or are not valid.
func (k *traffic) malformed() {
	field := func(tag, s string) string { return tag + string(rune(len(s))) + s } // short ones only
	good := func(name string) string { return field("\x0a", k.key(name)) }
	for _, b := range []string{
		good("beside invalid UTF-8") + "\x12\x01\xff",
		field("\x0a", k.key("key with invalid UTF-8")+"\xff"),
		good("before garbage") + "\xff\xff",
		good("cut off")[:50],
	} {
		k.want(codes.InvalidArgument, k.send("Check", b))
	}
	k.want(codes.OK, k.send("Check", good("given twice")+good("given twice")))
	k.want(codes.OK, k.send("Check", good("beside an unknown field")+field("\x9a\x06", k.key("unknown field"))))
	batch := strings.Repeat(field("\x0a", good("batch with invalid UTF-8")), 20)
	k.want(codes.InvalidArgument, k.send("CheckBatch", batch+"\x0a\x03\x12\x01\xff"))
}

func (k *traffic) batches() {
	for _, n := range []int{1, 100, 100, 1000} { // the last has more bytes than a frame
		req := &sluicev1.CheckBatchRequest{Checks: k.checks("batch", n)}
		req.Checks = append(req.Checks, &sluicev1.CheckRequest{Key: k.key("batch"), Tier: "gold"})
		resp, err := k.CheckBatch(k.t.Context(), req)
		k.want(codes.OK, err)
		if len(resp.GetResults()) != n+1 {
			k.t.Errorf("%d results of %d", len(resp.GetResults()), n+1)
		}
	}
}

func (k *traffic) stream() {
	for _, timeout := range []uint32{0, 1 << 31} {
		s, err := k.CheckStream(k.t.Context())
		k.want(codes.OK, err)
		for i := range uint64(5) {
			if i == 4 {
				timeout *= 2 // 1<<31 becomes 0
			}
			_ = s.Send(&sluicev1.CheckStreamRequest{Sequence: i, TimeoutMs: timeout, Checks: k.checks("stream", 30)})
			if _, err = s.Recv(); err != nil {
				break
			}
		}
		if timeout == 0 {
			k.want(codes.OK, err)
			_ = s.CloseSend()
			_, _ = s.Recv()
		} else {
			k.want(codes.InvalidArgument, err)
		}
	}
}

func (k *traffic) want(code codes.Code, err error) {
	k.t.Helper()
	if status.Code(err) != code {
		k.t.Errorf("%v, want %v", err, code)
	}
	if err != nil {
		k.wantNoKey(status.Convert(err).Proto().String())
	}
}

// wantNoKey fails the test if text has 16 bytes in a row of a key that was sent. These include one of its pieces of 8.
func (k *traffic) wantNoKey(text string) {
	k.t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, key := range k.texts {
		for ; len(key) >= 8; key = key[8:] {
			if strings.Contains(text, key[:8]) {
				k.t.Errorf("%q, from %s, is in %s", key[:8], name, text)
			}
		}
	}
}

func (k *traffic) check(req *sluicev1.CheckRequest) error {
	_, err := k.Check(k.t.Context(), req)
	return err
}

func (k *traffic) acquire(req *sluicev1.AcquireRequest) error {
	_, err := k.Acquire(k.t.Context(), req)
	return err
}

// send calls a method with the bytes of b as its request.
func (k *traffic) send(method, b string) error {
	var out []byte
	return k.conn.Invoke(context.WithoutCancel(k.t.Context()), "/sluice.v1.RateLimiterService/"+method, []byte(b), &out, grpc.ForceCodecV2(bareCodec{}))
}

// bareCodec passes messages through as bytes.
type bareCodec struct{}

func (bareCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(slices.Clone(v.([]byte)))}, nil
}

func (bareCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*[]byte) = data.Materialize()
	return nil
}

func (bareCodec) Name() string { return "proto" }
