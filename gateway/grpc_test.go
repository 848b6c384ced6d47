package gateway_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

// shop is a gRPC API whose methods all do what their messages say. Any other message is echoed.
type shop struct {
	server   *grpc.Server
	canceled chan struct{} // gets an element when a call that hangs has ended
}

func (s *shop) handle(_ any, stream grpc.ServerStream) error {
	ctx, count := stream.Context(), 0
	for {
		var in wrapperspb.StringValue
		if err := stream.RecvMsg(&in); errors.Is(err, io.EOF) && count > 0 {
			return stream.SendMsg(wrapperspb.String(fmt.Sprint(count)))
		} else if err != nil {
			return nil //nolint:nilerr // the client has ended the call
		}
		switch in.Value {
		case "bye":
			stream.SetTrailer(metadata.Pairs("note", "thanks", "x-cost", "3"))
			return nil
		case "bad":
			return status.Error(codes.NotFound, "no such order: 100%")
		case "hang":
			<-ctx.Done()
			s.canceled <- struct{}{}
			return ctx.Err()
		case "ticks":
			for range 3 {
				_ = stream.SendMsg(wrapperspb.String("tick"))
				time.Sleep(2 * syncCeiling)
			}
		case "deadline":
			end, _ := ctx.Deadline()
			_ = stream.SendMsg(wrapperspb.String(time.Until(end).String()))
		case "count":
			count++
		default:
			_ = stream.SendMsg(&in)
		}
	}
}

// A grpcRig is a rig with a shop as its upstream, and a gRPC client of its gateway.
type grpcRig struct {
	*rig
	*shop
	conn *grpc.ClientConn
}

// overH2CAndTLS runs test without TLS, and with TLS on both sides of the gateway.
func overH2CAndTLS(t *testing.T, s setup, test func(*testing.T, *grpcRig)) {
	t.Helper()
	for name, secure := range map[string]bool{"h2c": false, "TLS": true} {
		runInBubble(t, name, func(t *testing.T) { test(t, newGRPCRig(t, s, secure)) })
	}
}

func newGRPCRig(t *testing.T, s setup, secure bool) *grpcRig {
	t.Helper()
	if s.network == nil {
		s.network = newMemoryNetwork(t)
	}
	r, l := &grpcRig{shop: &shop{canceled: make(chan struct{}, 9)}}, listen(t, s.network)
	options, trust := []grpc.ServerOption{grpc.UnknownServiceHandler(r.handle)}, insecure.NewCredentials()
	if s.at = "http://" + l.Addr().String(); secure {
		certificate := serverCertificate(t)
		options = append(options, grpc.Creds(credentials.NewServerTLSFromCert(&certificate)))
		s.at = "https://" + l.Addr().String()
		secured := overTLS(t, s)
		secured.gateway.TrustUpstream(certificate.Leaf)
		r.rig, trust = secured.rig, credentials.NewTLS(secured.trust)
	} else {
		r.rig = newRig(t, s)
	}
	r.server = grpc.NewServer(options...)
	go r.server.Serve(l)
	t.Cleanup(r.server.Stop)
	r.conn = r.dialGRPC(t, trust)
	return r
}

func serverCertificate(t *testing.T) tls.Certificate {
	t.Helper()
	pair := pkitest.New(t, "upstream").Issue("127.0.0.1")
	certificate, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	return certificate
}

func (r *rig) dialGRPC(t *testing.T, trust credentials.TransportCredentials) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+r.address(), grpc.WithTransportCredentials(trust),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return r.network.DialContext(ctx, "tcp", address)
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func withKey(ctx context.Context, key string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+key)
}

func (r *grpcRig) unary(ctx context.Context, key, text string, options ...grpc.CallOption) (string, error) {
	var out wrapperspb.StringValue
	err := r.conn.Invoke(withKey(ctx, key), "/shop.Shop/Call", wrapperspb.String(text), &out, options...)
	return out.Value, err
}

// stream opens a bidirectional stream, sends the texts and leaves the client's side open.
func (r *grpcRig) stream(ctx context.Context, t *testing.T, key string, texts ...string) grpc.ClientStream {
	t.Helper()
	stream, err := r.conn.NewStream(withKey(ctx, key), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/shop.Shop/Call")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		_ = stream.SendMsg(wrapperspb.String(text)) // a failure shows in the stream's status
	}
	return stream
}

// wantStream requires that the stream has these messages and then ends with code.
func wantStream(t *testing.T, stream grpc.ClientStream, code codes.Code, want ...string) {
	t.Helper()
	var got []string
	for {
		var out wrapperspb.StringValue
		err := stream.RecvMsg(&out)
		if err == nil {
			got = append(got, out.Value)
			continue
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		if status.Code(err) != code || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("got %.200q and %v, want %.200q and %v", got, err, want, code)
		}
		return
	}
}

func wantEcho(t *testing.T, stream grpc.ClientStream, text string) {
	t.Helper()
	var out wrapperspb.StringValue
	if err := errors.Join(stream.SendMsg(wrapperspb.String(text)), stream.RecvMsg(&out)); err != nil || out.Value != text {
		t.Fatalf("got %.20q, %v", out.Value, err)
	}
}

func TestGRPCCallsOfEveryKind(t *testing.T) {
	s := setup{config: func(c *config.Config) { c.Routes = []route.Rule{{Pattern: "/", Run: true}} }}
	overH2CAndTLS(t, s, func(t *testing.T, r *grpcRig) {
		ctx, start := t.Context(), time.Now()
		var header metadata.MD
		if got, err := r.unary(ctx, pro, "hello", grpc.Header(&header)); got != "hello" || fmt.Sprint(header["x-ratelimit-remaining"]) != "[59]" {
			t.Errorf("got %q, %v, %v", got, err, header)
		}
		if _, err := r.unary(ctx, pro, "bad"); status.Code(err) != codes.NotFound || status.Convert(err).Message() != "no such order: 100%" {
			t.Errorf("got %v", err)
		}
		upload := r.stream(ctx, t, pro, "count", "count", "count")
		upload.CloseSend()
		wantStream(t, upload, codes.OK, "3")

		// The API ends these while the client's side is open.
		chat := r.stream(ctx, t, pro, "a", "b", "bye")
		if wantStream(t, chat, codes.OK, "a", "b"); fmt.Sprint(chat.Trailer()["note"]) != "[thanks]" {
			t.Errorf("the trailer is %v", chat.Trailer())
		}
		wantStream(t, r.stream(ctx, t, pro, "a", "bad"), codes.NotFound, "a")
		wantStream(t, r.stream(ctx, t, pro, "bad"), codes.NotFound)
		wantStream(t, r.stream(ctx, t, pro, "bye"), codes.OK)
		wantElapsed(t, start, 0)
		r.waitInUse(t, pro, 0)
		r.logs.want(t, "the upstream", 0)
	})
}

// A status without messages must reach the client in one frame. Whether it did depended on a timer.
func TestGRPCStatusesOnRealSockets(t *testing.T) {
	shorttest.Skip(t)
	r := newGRPCRig(t, setup{network: loopback{}, config: func(c *config.Config) { c.LimitingOff = true }}, false)
	for range 500 {
		if _, err := r.unary(t.Context(), pro, "bad"); status.Code(err) != codes.NotFound {
			t.Fatal(err)
		}
		wantStream(t, r.stream(t.Context(), t, pro, "bad"), codes.NotFound)
	}
}

func TestGRPCCostInATrailer(t *testing.T) {
	s := setup{config: func(c *config.Config) {
		c.Routes = []route.Rule{{Pattern: "/", Cost: 20, CostFrom: reportedIn("X-Cost")}}
	}}
	overH2CAndTLS(t, s, func(t *testing.T, r *grpcRig) {
		for _, texts := range [][]string{{"a", "bye"}, {"bye"}} {
			stream := r.stream(t.Context(), t, pro, texts...)
			if wantStream(t, stream, codes.OK, texts[:len(texts)-1]...); len(stream.Trailer()["x-cost"]) != 1 {
				t.Errorf("the client doesn't see the cost in %v", stream.Trailer())
			}
		}
		if left := r.left(t, pro); left != 54 {
			t.Errorf("%d units are left, want 54", left)
		}
	})
}

func TestLongGRPCStreamsAreNotCut(t *testing.T) {
	shorttest.Skip(t)
	overH2CAndTLS(t, setup{}, func(t *testing.T, r *grpcRig) {
		feed := r.stream(t.Context(), t, free, "ticks")
		feed.CloseSend()
		wantStream(t, feed, codes.OK, "tick", "tick", "tick")

		upload := r.stream(t.Context(), t, free, "count")
		time.Sleep(2 * syncCeiling)
		upload.CloseSend()
		wantStream(t, upload, codes.OK, "1")

		chat := r.stream(t.Context(), t, free)
		for range 20 {
			wantEcho(t, chat, strings.Repeat("x", 1000)) // max_body is 1 KiB
			time.Sleep(5 * time.Second)
			if _, err := r.unary(t.Context(), pro, "hello"); err != nil {
				t.Fatal(err)
			}
		}
		chat.CloseSend()
		wantStream(t, chat, codes.OK)
	})
}

func TestMaxBodyLimitsEachGRPCMessage(t *testing.T) {
	overH2CAndTLS(t, setup{}, func(t *testing.T, r *grpcRig) {
		large := strings.Repeat("x", 1025)
		if _, err := r.unary(t.Context(), free, large); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("got %v", err)
		}
		chat := r.stream(t.Context(), t, free)
		wantEcho(t, chat, "hello")
		chat.SendMsg(wrapperspb.String(large))
		wantStream(t, chat, codes.ResourceExhausted)
	})
}

func TestGRPCMediaTypeAloneLiftsNoLimit(t *testing.T) {
	shorttest.Skip(t)
	overH2CAndTLS(t, setup{}, func(t *testing.T, r *grpcRig) {
		upload := func(path string, messages int, pause time.Duration) codes.Code {
			stream, err := r.conn.NewStream(withKey(t.Context(), free), &grpc.StreamDesc{ClientStreams: true}, path)
			if err != nil {
				t.Fatal(err)
			}
			for range messages {
				stream.SendMsg(wrapperspb.String("count")) // 12 bytes; max_body is 1 KiB
			}
			time.Sleep(pause)
			stream.CloseSend()
			return status.Code(stream.RecvMsg(new(wrapperspb.StringValue)))
		}
		for path, want := range map[string][2]codes.Code{
			"/a.v1.shop/call": {codes.OK, codes.OK},
			"/Shop/Call":      {codes.OK, codes.OK},
			"/v1/files":       {codes.ResourceExhausted, codes.DeadlineExceeded},
			"/v1.0/Files":     {codes.ResourceExhausted, codes.DeadlineExceeded},
			"/x/a.Shop/Call":  {codes.ResourceExhausted, codes.DeadlineExceeded},
		} {
			if got := [2]codes.Code{upload(path, 100, 0), upload(path, 1, 2*syncCeiling)}; got != want {
				t.Errorf("%s: a large and a slow upload get %v, want %v", path, got, want)
			}
		}
	})
}

func TestGRPCDeadlinesAndCancellation(t *testing.T) {
	slow := setup{limiter: func(c *client.Client) gateway.Limiter { return slowChecks{c} }}
	overH2CAndTLS(t, slow, func(t *testing.T, r *grpcRig) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if got, err := r.unary(ctx, pro, "deadline"); got != "9s" {
			t.Errorf("the API has %q left, %v", got, err)
		}
		if _, err := r.unary(ctx, pro, "hang"); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("after the deadline: %v", err)
		}
		<-r.canceled

		ctx, cancel = context.WithCancel(t.Context())
		stream := r.stream(ctx, t, pro)
		wantEcho(t, stream, "hello")
		stream.SendMsg(wrapperspb.String("hang"))
		synctest.Wait()
		start := time.Now()
		cancel()
		<-r.canceled
		wantElapsed(t, start, 0)

		if _, err := r.unary(t.Context(), pro, "hang"); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("after the ceiling: %v", err)
		}
		wantElapsed(t, start, time.Second+syncCeiling)
	})
}

type slowChecks struct{ gateway.Limiter }

func (l slowChecks) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	time.Sleep(time.Second)
	return l.Limiter.Check(ctx, req)
}

func TestGRPCDenial(t *testing.T) {
	overH2CAndTLS(t, setup{}, func(t *testing.T, r *grpcRig) {
		lines := r.logAccess(t)
		for range 10 {
			r.unary(t.Context(), free, "hello")
		}
		var trailer metadata.MD
		_, err := r.unary(t.Context(), free, "hello", grpc.Trailer(&trailer))
		denial := status.Convert(err)
		if denial.Code() != codes.ResourceExhausted || !strings.HasPrefix(denial.Message(), "Too many requests") || len(denial.Details()) != 2 {
			t.Fatal(err, denial.Details())
		}
		if info, _ := denial.Details()[1].(*errdetails.RetryInfo); info.GetRetryDelay().AsDuration() != time.Minute {
			t.Errorf("the details are %v", denial.Details())
		}
		for name, want := range map[string]string{"retry-after": "60", "grpc-retry-pushback-ms": "60000", "x-ratelimit-limit": "10", "x-ratelimit-remaining": "0"} {
			if got := strings.Join(trailer[name], ","); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
		start := time.Now()
		wantStream(t, r.stream(t.Context(), t, free, "hello"), codes.ResourceExhausted)
		wantStream(t, r.stream(t.Context(), t, "none"), codes.Unauthenticated)
		wantStream(t, r.stream(t.Context(), t, suspended), codes.PermissionDenied)
		wantElapsed(t, start, 3*10*time.Millisecond) // the gateway waits briefly for the end of each upload
		all := lines()
		if !strings.Contains(all[0].text, `"status":200,"grpc_status":0,`) || !strings.Contains(all[10].text, `"status":429,"grpc_status":8,`) {
			t.Errorf("the log has %s and %s", all[0].text, all[10].text)
		}
	})
}

func TestGRPCAPIThatStops(t *testing.T) {
	overH2CAndTLS(t, setup{}, func(t *testing.T, r *grpcRig) {
		answered, silent := r.stream(t.Context(), t, pro), r.stream(t.Context(), t, pro, "count")
		wantEcho(t, answered, "hello")
		synctest.Wait()
		start := time.Now()
		r.server.Stop()
		wantStream(t, answered, codes.Unavailable)
		wantStream(t, silent, codes.Unavailable)
		wantElapsed(t, start, 0)
		if _, err := r.unary(t.Context(), pro, "hello"); status.Code(err) != codes.Unavailable {
			t.Errorf("got %v", err)
		}
	})
}

func TestGRPCThroughTheProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newMemoryNetwork(t)
		proxy, seen := startProxy(t, network)
		r := newGRPCRig(t, setup{network: network, config: func(c *config.Config) { c.UpstreamProxy = "http://" + proxyUser + proxy }}, false)
		if got, err := r.unary(t.Context(), pro, "hello"); got != "hello" || !strings.HasPrefix(<-seen, "CONNECT ") {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestGRPCWeb(t *testing.T) {
	web := header{"Content-Type", "application/grpc-web+proto"}
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{
			config: func(c *config.Config) {
				c.Responses = refusals(t, `{invalid_api_key: {message: "Schlüssel?"}}`)
			},
			upstream: func(w http.ResponseWriter, r *http.Request) {
				if code := 0; r.URL.RawQuery != "" {
					fmt.Sscan(r.URL.RawQuery, &code)
					http.Error(w, "a stack trace", code)
					return
				}
				w.Header().Set("Content-Type", web.value)
				w.(http.Flusher).Flush()
				time.Sleep(2 * syncCeiling)
				io.WriteString(w, "late")
			},
		})
		res := r.post(t, "/shop.Shop/Call", "", "x", web)
		if h := res.header; res.status != 200 || h.Get("Grpc-Status") != "16" || h.Get("Grpc-Message") != "Schl%C3%BCssel?" || len(res.body) > 0 ||
			h.Get("Content-Type") != "application/grpc-web" || !strings.Contains(h.Get("Access-Control-Expose-Headers"), "Grpc-Status") {
			t.Errorf("got %d %v %q", res.status, h, res.body)
		}
		for httpStatus, want := range map[string]string{"404": "12", "429": "8", "500": "13", "502": "14", "503": "14", "504": "14"} {
			if res := r.post(t, "/shop.Shop/Call?"+httpStatus, pro, "x", web); res.header.Get("Grpc-Status") != want || len(res.body) > 0 {
				t.Errorf("%s becomes %v %q, want %s", httpStatus, res.header, res.body, want)
			}
		}
		if res := r.post(t, "/shop.Shop/Call", pro, "x", web); string(res.body) != "late" || res.err != nil {
			t.Errorf("a stream gives %q, %v", res.body, res.err)
		}
		if res := r.post(t, "/shop.Shop/Call", free, strings.Repeat("x", 2000), web); res.header.Get("Grpc-Status") != "8" || res.header.Get("Grpc-Retry-Pushback-Ms") != "-1" {
			t.Errorf("a large message gets %v", res.header)
		}
	})
}
