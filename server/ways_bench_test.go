package server

import (
	"context"
	"encoding"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/internal/port/envoy"
)

// BenchmarkGateways measures a decision in each of the forms in which gateways ask, on its whole way through a node but for grpc and net/http.
func BenchmarkGateways(b *testing.B) {
	p, err := policy.Parse([]byte("tiers:\n  free: {windows: [{limit: 1000000000}]}\ndefault_tier: free\n"))
	if err != nil {
		b.Fatal(err)
	}
	n, err := Start(Config{GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", Policy: p, MaxKeys: 1000, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Shutdown(context.Background()) //nolint:errcheck // nothing is asked any more
	const key = "sk_live_000000000000000000000001"

	b.Run("auth", func(b *testing.B) {
		handler := n.http.Handler()
		r := httptest.NewRequestWithContext(b.Context(), http.MethodGet, "/v1/auth", nil)
		for name, value := range gatewayHeaders(key) {
			r.Header.Set(name, value)
		}
		b.ReportAllocs()
		for b.Loop() {
			w := &answerHeader{h: make(http.Header)}
			if handler.ServeHTTP(w, r); w.status != http.StatusOK {
				b.Fatal(w.status)
			}
		}
	})
	services := make(registry)
	envoy.Register(services, envoy.Config{Decider: n.decider, RateLimit: true, Authz: true})
	b.Run("ratelimit", func(b *testing.B) {
		services.measure(b, "envoy.service.ratelimit.v3.RateLimitService", &ratelimitv3.RateLimitRequest{
			Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}}}},
		})
	})
	b.Run("ext_authz", func(b *testing.B) {
		services.measure(b, "envoy.service.auth.v3.Authorization", &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
			Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Id: "1", Method: "GET", Path: "/v1/things", Headers: gatewayHeaders(key)}},
		}})
	})
}

// gatewayHeaders returns the headers of a request that a gateway passes on.
func gatewayHeaders(key string) map[string]string {
	return map[string]string{
		"authorization": "Bearer " + key, "accept": "application/json", "accept-encoding": "gzip", "content-type": "application/json",
		"user-agent": "curl/8.5.0", "x-request-id": "0f8fad5b-d9cb-469f-a165-70867728950e", "x-forwarded-for": "192.0.2.1",
		"x-forwarded-proto": "https", "x-forwarded-uri": "/v1/things", "x-forwarded-method": "GET",
	}
}

// answerHeader is an http.ResponseWriter that keeps the header alone.
type answerHeader struct {
	h      http.Header
	status int
}

func (a *answerHeader) Header() http.Header         { return a.h }
func (a *answerHeader) Write(b []byte) (int, error) { return len(b), nil }
func (a *answerHeader) WriteHeader(status int)      { a.status = status }

// registry keeps services by their names.
type registry map[string]func(ctx context.Context, decode func(any) error) (any, error)

func (r registry) RegisterService(d *grpc.ServiceDesc, impl any) {
	r[d.ServiceName] = func(ctx context.Context, decode func(any) error) (any, error) {
		return d.Methods[0].Handler(impl, ctx, decode, nil)
	}
}

// measure calls the only method of a service. As with the codec of package rpc, the request parses its bytes and the answer comes encoded.
func (r registry) measure(b *testing.B, service string, request proto.Message) {
	message, err := proto.Marshal(request)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		answer, err := r[service](b.Context(), func(in any) error { return in.(encoding.BinaryUnmarshaler).UnmarshalBinary(message) })
		if _, encoded := answer.(mem.Buffer); err != nil || !encoded {
			b.Fatal(answer, err)
		}
	}
}
