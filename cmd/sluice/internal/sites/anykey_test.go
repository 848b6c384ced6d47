package sites

import (
	"context"
	"net/http"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// anyKeyPorts returns, for each port of a node, a function that reports whether a key passes in a tier.
func anyKeyPorts(s *site) map[string]func(key, tier string) bool {
	ctx, node := context.Background(), s.Nodes[stacktest.EntryNode]
	conn := s.DialGRPC(node)
	return map[string]func(key, tier string) bool{
		"grpc": func(key, tier string) bool {
			res, err := sluicev1.NewRateLimiterServiceClient(conn).Check(ctx, &sluicev1.CheckRequest{Key: key, Tier: tier})
			s.Must(err)
			return res.GetDecision().GetAllowed()
		},
		"json": func(key, tier string) bool {
			var res sluicev1.CheckResponse
			s.Must(s.JSONCaller(node)(ctx, "Check", &sluicev1.CheckRequest{Key: key, Tier: tier}, &res))
			return res.GetDecision().GetAllowed()
		},
		"auth": func(key, tier string) bool {
			h := http.Header{"X-Api-Key": {key}, "X-Sluice-Tier": {tier}, "X-Sluice-Token": {stacktest.Token}}
			res, _, err := s.client.Do(ctx, http.MethodGet, "http://"+node.HTTPAddr()+"/v1/auth", h, nil)
			s.Must(err)
			return res.StatusCode == http.StatusOK
		},
		"ext_authz": func(key, tier string) bool {
			res, err := authv3.NewAuthorizationClient(conn).Check(ctx, &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
				ContextExtensions: map[string]string{"tier": tier},
				Request:           &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: map[string]string{"x-api-key": key}}},
			}})
			s.Must(err)
			return res.GetStatus().GetCode() == 0
		},
		"ratelimit": func(key, tier string) bool {
			entries := []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}, {Key: "tier", Value: tier}}
			res, err := ratelimitv3.NewRateLimitServiceClient(conn).ShouldRateLimit(ctx, &ratelimitv3.RateLimitRequest{
				Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{{Entries: entries}},
			})
			s.Must(err)
			return res.GetOverallCode() == ratelimitv3.RateLimitResponse_OK
		},
	}
}

const anyKeyTiers = `
tiers:
  pro:   {windows: [{limit: 100, per: 1h}]}
  login: {any_key: true, windows: [{limit: 2, per: 1h}, {limit: 50, per: calendar_month}]}
default_tier: login
keys: [{sha256: HASH(user:blocked), status: revoked}]
`

func TestAnyKeyOnEveryPort(t *testing.T) {
	for name, setting := range map[string]string{"listed": "require_known_keys: true", "looked up": "key_lookup: {url: APP}"} {
		t.Run(name, func(t *testing.T) {
			onSite(t, anyKeyTiers+setting, "policy: policy.yaml\nanonymous: {tier: login}", func(s *site) {
				for port, passes := range anyKeyPorts(s) {
					key := "user:" + port
					if got := [...]bool{passes(key, "login"), passes(key, "login"), passes(key, "login")}; got != [...]bool{true, true, false} {
						s.T.Errorf("%s: three logins with a limit of 2 passed: %v", port, got)
					}
					if passes(key+"2", "pro") || passes(key+"3", "") || passes("user:blocked", "login") {
						s.T.Errorf("%s: a revoked key passed, or an unknown one without naming the tier", port)
					}
				}

				// A client can send the header for the tier, but it lacks the proxy's token.
				h := http.Header{"X-Api-Key": {"sk_live_invented"}, "X-Sluice-Tier": {"login"}}
				res, _, err := s.client.Do(context.Background(), http.MethodGet, "http://"+s.Nodes[stacktest.EntryNode].HTTPAddr()+"/v1/auth", h, nil)
				if s.Must(err); res.StatusCode != http.StatusServiceUnavailable {
					s.T.Errorf("a client that names the tier got %d", res.StatusCode)
				}
				s.want(1, bearer("/", "sk_live_invented", "X-Sluice-Tier", "login"), result{status: http.StatusUnauthorized})
			})
		})
	}
}

func TestCustomerInTierWithAnyKeyKeepsItsQuota(t *testing.T) {
	onSite(t, anyKeyTiers+"key_lookup: {url: APP}", "policy: policy.yaml", func(s *site) {
		s.App.Set("sk_live_a", `{"tier": "login", "quota": {"requests": 1}}`)
		s.want(1, bearer("/", "sk_live_a"), passed)
		if got := s.send(bearer("/", "sk_live_a")); got.status != http.StatusTooManyRequests {
			s.T.Errorf("above the quota: got %+v", got)
		}
	})
}

func TestItemsAndLocksOfLookedUpCustomers(t *testing.T) {
	const tiers = `
tiers:
  key:     {windows: [{limit: 100, per: 1s}], meters: {lockout: unlimited}}
  company: {windows: [{limit: 3, per: 1s}], meters: {lockout: [{limit: 1, per: 30s}]}}
  item:    {any_key: true, windows: [{limit: 2, per: 1h}]}
key_lookup: {url: APP}
`
	const gateway = `
policy: policy.yaml
on_denial: {lockout: 1}
routes: [{pattern: "/items/{id}", also: [{tier: item, by: [customer, {path: id}]}]}]
`
	onSite(t, tiers, gateway, func(s *site) {
		s.App.Set("sk_live_own", `{"tier": "key", "organization": {"id": "acme", "tier": "company"}}`)
		s.App.Set("sk_live_shared", `{"organization": {"id": "acme", "tier": "company"}}`)
		s.want(1, bearer("/items/1", "sk_live_own"), passed)
		s.wantLimit(1, bearer("/items/1", "sk_live_shared"), 3600) // the item's tier has no lockout
		s.wantLimit(1, bearer("/items/2", "sk_live_own"), 30)
		s.want(2, bearer("/", "sk_live_shared"), limited(30))
		s.want(2, bearer("/items/3", "sk_live_unknown"), result{status: http.StatusUnauthorized})
		for _, line := range s.Log.Lines("WARN") {
			s.T.Errorf("in the log: %s", line)
		}
	})
}
