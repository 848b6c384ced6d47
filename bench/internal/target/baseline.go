package target

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // registers grpc-go's own codec

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/internal/process/slack"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/servertest"
)

// ServeCommand is the first argument with which the running program must call Serve.
const ServeCommand = "serve"

// startBaseline starts a server that gives each call the same answer.
//
// Go collects garbage when the heap has doubled. A baseline has next to no heap, so it would collect ten times as often as a node,
// and a node would look cheaper than doing nothing. So it holds as much memory as lets both collect equally often: see
// paceCollector in package servecmd.
func (t *Target) startBaseline(ctx context.Context) error {
	const perKey = 160 // bytes of a node: a record, and the history of a key that is asked for 15 to 30 times a minute
	return t.launchSelf(ctx, t.config.Kind, max(16<<20, min(32<<20, 64<<20-t.config.Keys*perKey)), "")
}

// startProxy starts httputil.ReverseProxy before an empty handler. Only the proxy is measured.
func (t *Target) startProxy(ctx context.Context) error {
	upstream, err := t.startUpstream(ctx)
	if err != nil {
		return err
	}
	return t.launchSelf(ctx, "proxy", 0, upstream)
}

// startUpstream starts an empty handler, and returns its URL. No process that runs by then is measured.
func (t *Target) startUpstream(ctx context.Context) (string, error) {
	err := t.launchSelf(ctx, "web", 0, "")
	t.pids = nil
	return "http://" + t.HTTP[0], err
}

// launchSelf runs Serve in a process of its own, whose address becomes t.HTTP, and t.Addrs if that is empty.
func (t *Target) launchSelf(ctx context.Context, kind string, ballast int, upstream string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	address, err := freeAddress()
	if err != nil {
		return err
	}
	t.HTTP = []string{address}
	if len(t.Addrs) == 0 {
		t.Addrs = t.HTTP
	}
	return t.launch(ctx, kind, address, nil, self, ServeCommand, kind, address, strconv.Itoa(ballast), upstream)
}

// Serve serves as a baseline until the process is killed. args are the arguments behind ServeCommand: the kind, the address, how
// many bytes of heap to hold, and the URL of a proxy's upstream.
func Serve(args []string) error {
	if len(args) != 4 {
		return errors.New(ServeCommand + " is for the processes that this program starts")
	}
	lis, err1 := net.Listen("tcp", args[1])
	size, err2 := strconv.Atoi(args[2])
	upstream, err3 := url.Parse(args[3])
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	defer runtime.KeepAlive(make([]byte, size)) // never touched, so it takes no memory but counts as heap

	web := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ReadHeaderTimeout: 5 * time.Second}
	switch args[0] {
	case "echo":
		_ = slack.Take() // as a node does
		return newEcho().Serve(servertest.Listen(lis))
	case "echo-plain":
		const defaultReadBuffer = 32 << 10
		return newEcho(grpc.ForceServerCodecV2(encoding.GetCodecV2("proto")), grpc.ReadBufferSize(defaultReadBuffer)).Serve(lis)
	case "web-headers":
		web.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			for _, h := range answerHeaders {
				w.Header().Set(h[0], h[1])
			}
		})
	case "proxy":
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.MaxIdleConns, transport.MaxIdleConnsPerHost = 0, 1024
		web.Handler = &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(upstream) }, Transport: transport}
	}
	return web.Serve(lis)
}

// answerHeaders are as long as those that a node gives to an allowed request.
var answerHeaders = [][2]string{
	{"X-Ratelimit-Limit", "600"}, {"X-Ratelimit-Remaining", "590"}, {"X-Ratelimit-Reset", "1800000000"}, {"X-Request-Id", "0f8fad5b-d9cb-469f-a165-70867728950e"},
}

// newEcho returns a gRPC server with a node's options and then these. It answers Check, and Envoy's external authorization, with a
// fixed message of the size of a node's.
func newEcho(options ...grpc.ServerOption) *grpc.Server {
	s := servertest.NewGRPCServer(options...)
	sluicev1.RegisterRateLimiterServiceServer(s, echo{answer: &sluicev1.CheckResponse{Decision: &sluicev1.Decision{
		Allowed: true, Limit: ask.Limit, Remaining: ask.Limit - 10, ResetUnix: time.Now().Unix(), ResetAfterMs: 45_000,
		Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
	}}})
	ok := new(authv3.OkHttpResponse)
	for _, h := range answerHeaders {
		ok.ResponseHeadersToAdd = append(ok.ResponseHeadersToAdd, &corev3.HeaderValueOption{
			Header: &corev3.HeaderValue{Key: h[0], Value: h[1]}, AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		})
	}
	authv3.RegisterAuthorizationServer(s, authzEcho{answer: &authv3.CheckResponse{HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: ok}}})
	return s
}

type echo struct {
	sluicev1.UnimplementedRateLimiterServiceServer
	answer *sluicev1.CheckResponse
}

func (e echo) Check(context.Context, *sluicev1.CheckRequest) (*sluicev1.CheckResponse, error) {
	return e.answer, nil
}

type authzEcho struct {
	authv3.UnimplementedAuthorizationServer
	answer *authv3.CheckResponse
}

func (e authzEcho) Check(context.Context, *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	return e.answer, nil
}
