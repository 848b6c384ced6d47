package envoy_test

import (
	"log/slog"
	"strings"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server"
)

// A call fails if Envoy's route names a tier that the policy does not have. Envoy may then let all requests of the
// route pass, so the log must say so.
func TestARouteWithoutATierIsLogged(t *testing.T) {
	log := new(testlog.Log)
	r := start(t, func(c *server.Config) { c.Log = log.Logger(slog.LevelInfo) })
	if _, err := r.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{
		Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{descriptor("api_key", "k", "tier", "gold")},
	}); err == nil {
		t.Error("a descriptor with an unknown tier is no error")
	}
	if _, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		ContextExtensions: map[string]string{"tier": "silver"},
		Request:           &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: map[string]string{"x-api-key": "k"}}},
	}}); err == nil {
		t.Error("a route with an unknown tier is no error")
	}
	if _, err := r.limits.ShouldRateLimit(t.Context(), new(ratelimitv3.RateLimitRequest)); err == nil || !strings.Contains(log.String(), "reason=\"domain: is required\"") {
		t.Errorf("a request without a domain: %v; %s", err, log)
	}
	for _, tier := range []string{"tier=gold", "tier=silver"} {
		if text := log.String(); !strings.Contains(text, "level=WARN") || !strings.Contains(text, tier) {
			t.Errorf("the log does not name %s: %s", tier, text)
		}
	}
}
