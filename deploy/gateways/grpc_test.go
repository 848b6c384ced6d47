//go:build gateways

package gateways_test

import (
	"net"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/overten/sluice/server"
)

// A grpcCall calls a method of the API with a key, and returns the status and the trailer.
type grpcCall func(key, method string) (*status.Status, metadata.MD)

// startEnvoyForGRPC starts Envoy with the manual's steps for a gRPC API.
func startEnvoyForGRPC(t *testing.T, p *program, node *server.Node, edits ...edit) grpcCall {
	t.Helper()
	return startForGRPC(t, p, node, "/shop.Shop/", append(edits,
		uncommented("envoy.yaml", "# grpc_app and this route:"), uncommented("envoy.yaml", "# The cluster for a gRPC API:"),
		edit{`limited_prefixes = {"/api/"}`, `limited_prefixes = {"/api/", "/shop."}`},
	))
}

// startForGRPC starts p in front of a gRPC API, whose method Down always fails.
func startForGRPC(t *testing.T, p *program, node *server.Node, service string, edits []edit) grpcCall {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	api := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if method, _ := grpc.MethodFromServerStream(stream); strings.HasSuffix(method, "/Down") {
			stream.SetTrailer(metadata.Pairs("retry-after", "5"))
			return status.Error(codes.Unavailable, "the API's own error")
		}
		return stream.SendMsg(new(emptypb.Empty))
	}))
	go func() { _ = api.Serve(lis) }()
	t.Cleanup(api.Stop)
	s := before(node.Addr(), node.HTTPAddr(), lis.Addr().String())
	s.edits = edits
	conn, err := grpc.NewClient(strings.TrimPrefix(p.start(t, s).url, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func(key, method string) (*status.Status, metadata.MD) {
		var trailer metadata.MD
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-api-key", key)
		err := conn.Invoke(ctx, service+method, new(emptypb.Empty), new(emptypb.Empty), grpc.Trailer(&trailer))
		return status.Convert(err), trailer
	}
}

func TestEnvoyDeniesGRPCCallsAsResourceExhausted(t *testing.T) {
	t.Parallel()
	const page, mappersEnd = "../../docs/gateways/envoy.md", "                http_filters:\n                  # Selects"
	manual := (&program{files: []string{page}}).read(t)[page]
	ownBody := regexp.MustCompile("(?s)### Use your own 429 body.*?```yaml\n(.+?)```").FindStringSubmatch(manual)[1]
	ownBody = regexp.MustCompile(`(?m)^(.)`).ReplaceAllString(ownBody, strings.Repeat(" ", 20)+"$1")
	byRules := rateLimitService(t)
	byRules[0] = uncommented("envoy.yaml", "# To use such rules, replace the two active filters above with this filter:")
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		for name, c := range map[string]struct {
			edits   []edit
			message string
		}{
			"ext_authz":         {nil, "Too many requests. Please wait a moment and try again."},
			"rate limit filter": {rateLimitService(t), "Too many requests. Please wait a moment and try again."},
			"own 429 body":      {[]edit{{mappersEnd, ownBody + mappersEnd}}, `{"error":"slow_down"}`},
		} {
			call, key := startEnvoyForGRPC(t, p, startNode(t), c.edits...), newKey()
			for method, want := range map[string]codes.Code{"Get": codes.OK, "Down": codes.Unavailable} {
				if got, _ := call(key, method); got.Code() != want {
					t.Errorf("%s: %s gets %v, want %v", name, method, got, want)
				}
			}
			got, trailer := call(key, "Get")
			headers := strings.Join([]string{valuesOf(trailer, "retry-after"), valuesOf(trailer, "grpc-retry-pushback-ms"), valuesOf(trailer, "x-ratelimit-limit")}, " ")
			if got.Code() != codes.ResourceExhausted || got.Message() != c.message || headers != "60 60000 2" {
				t.Errorf("%s: over the limit: %v, %v", name, got, trailer)
			}
			if c.edits != nil {
				continue
			}
			for key, want := range map[string]codes.Code{"": codes.Unauthenticated, suspended: codes.PermissionDenied} {
				if got, _ := call(key, "Get"); got.Code() != want || strings.HasPrefix(got.Message(), "{") {
					t.Errorf("the key %q gets %v, want %v", key, got, want)
				}
			}
		}
		call := startEnvoyForGRPC(t, p, startNode(t, func(c *server.Config) { c.EnvoyConfig = "ratelimit.yaml" }), byRules...)
		for range 100 {
			call("", "Get")
		}
		if got, _ := call("", "Get"); got.Code() != codes.ResourceExhausted {
			t.Errorf("over the limit of a rule: %v", got)
		}
	})
}

func TestGRPCInTheSimpleSetup(t *testing.T) {
	t.Parallel()
	http2 := map[string]edit{
		"caddy":   {"* 127.0.0.1:8081", "* h2c://127.0.0.1:8081", "admin off", "admin off\n\tservers {\n\t\tprotocols h1 h2c\n\t}"},
		"haproxy": {"sluice 127.0.0.1:8081", "sluice 127.0.0.1:8081 proto h2"},
		"traefik": {"http://127.0.0.1:8081", "h2c://127.0.0.1:8081"},
	}
	inBothVersions(t, simplePrograms(t), func(t *testing.T, p *program) {
		call, key := startForGRPC(t, p, startNode(t), "/api/", []edit{http2[p.name]}), newKey()
		for i, want := range []codes.Code{codes.OK, codes.OK, codes.ResourceExhausted} {
			if got, _ := call(key, "Get"); got.Code() != want {
				t.Errorf("call %d gets %v, want %v", i+1, got, want)
			}
		}
	})
}

func valuesOf(md metadata.MD, name string) string { return strings.Join(md[name], ",") }
