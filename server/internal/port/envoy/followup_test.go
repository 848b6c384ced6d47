package envoy_test

import (
	"strconv"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// What a node asks the cluster about budgets is no call: each would add a trailer, until the answer is too large for Envoy.
func TestARequestHasOneRequestID(t *testing.T) {
	r := startWithRules(t, budgets, "")
	req := &ratelimitv3.RateLimitRequest{Domain: "api"}
	for i := range 300 {
		req.Descriptors = append(req.Descriptors, hits(101, "plain", strconv.Itoa(i)))
	}
	var ofRules, ofAuthz metadata.MD
	resp, err := r.limits.ShouldRateLimit(metadata.AppendToOutgoingContext(t.Context(), "x-request-id", "id-1"), req, grpc.Trailer(&ofRules))
	if err != nil || resp.GetOverallCode() != ratelimitv3.RateLimitResponse_OVER_LIMIT {
		t.Fatal(resp.GetOverallCode(), err)
	}
	headers := map[string]string{"x-api-key": "k", "x-request-id": "id-1"}
	if _, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: headers}},
	}}, grpc.Trailer(&ofAuthz)); err != nil {
		t.Fatal(err)
	}
	for _, trailer := range []metadata.MD{ofRules, ofAuthz} {
		if ids := trailer.Get("x-request-id"); len(ids) != 1 || ids[0] != "id-1" {
			t.Errorf("the trailer has %d request ids: %.3q", len(ids), ids)
		}
	}
}
