package envoy_test

import (
	"strings"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Envoy retries a call only if the error is in the first header of the answer.
func TestErrorsCanBeRetried(t *testing.T) {
	r := start(t, nil)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "x-request-id", "id-1")
	for name, call := range map[string]func(...grpc.CallOption) error{
		"external authorization": func(options ...grpc.CallOption) error {
			_, err := r.authz.Check(ctx, &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
				ContextExtensions: map[string]string{"tier": "none"},
				Request:           &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: map[string]string{"x-api-key": "k"}}},
			}}, options...)
			return err
		},
		"rate limit service": func(options ...grpc.CallOption) error {
			_, err := r.limits.ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
				Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{descriptor("api_key", "k", "tier", "none")},
			}, options...)
			return err
		},
	} {
		var header metadata.MD
		if err := call(grpc.Header(&header)); err == nil || len(header) > 0 {
			t.Errorf("%s: the error is %v, behind the header %v", name, err, header)
		}
	}
}

func TestOnlyEnvoysConfigurationMakesARetryFree(t *testing.T) {
	r := start(t, nil)
	for key, c := range map[string]struct{ optIn, firstID, secondID, remaining string }{
		"retry":        {"1", "7", "7", "1"},
		"two-requests": {"1", "7", "8", "0"},
		"no-id":        {"1", "", "", "0"},
		"no-opt-in":    {"", "7", "7", "0"},
		"opt-out":      {"0", "7", "7", "0"},
	} {
		ctx, got := t.Context(), ""
		if c.optIn != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "x-sluice-idempotent", c.optIn)
		}
		fromCustomer := map[string]string{
			"x-api-key": key, "x-request-id": "same", "x-sluice-idempotent": "1",
			"traceparent": "00-11111111111111111111111111111111-2222222222222222-01",
		}
		for _, id := range []string{c.firstID, c.secondID} {
			resp, err := r.authz.Check(ctx, &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
				Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Id: id, Headers: fromCustomer}},
			}})
			if err != nil {
				t.Fatal(err)
			}
			got = headerLine(resp.GetOkResponse().GetResponseHeadersToAdd())
		}
		if !strings.Contains(got, "x-ratelimit-remaining="+c.remaining) {
			t.Errorf("%s: got %q, want %s remaining", key, got, c.remaining)
		}
	}
}
