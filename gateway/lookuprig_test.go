package gateway_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// Keys that only the application can know.
const (
	customer  = "sk_live_test_customer"
	colleague = "sk_live_test_colleague"
)

// lookupPolicy returns a policy without a default tier that looks up keys at url. fields are further
// fields of its key_lookup, and extra is appended to it.
func lookupPolicy(t *testing.T, url, fields, extra string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 10}], concurrent: 1, max_body: 1KiB, meters: {search: unlimited, tokens: unlimited}}
  pro: {windows: [{limit: 60}], concurrent: 2, max_body: 1MiB, meters: {tokens: [{limit: 1000, per: 1h}], search: [{limit: 2}]}}
  team: {windows: [{limit: 3}], concurrent: 1, meters: {tokens: [{limit: 200, per: 1h}], search: unlimited}}
  hourly: {windows: [{limit: 1, per: 1h}], concurrent: none, meters: {search: unlimited, tokens: unlimited}}
  anonymous: {windows: [{limit: 5}], concurrent: none, meters: {search: unlimited, tokens: unlimited}}
call_limits: {limit: 1000}
organizations: {acme: {tier: team}}
keys: [{sha256: ` + policy.HashKey(free) + `, tier: free}]
key_lookup: {url: "` + url + `", ` + fields + `}
` + extra))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// A lookupRig is a rig whose gateway and node look up keys.
type lookupRig struct {
	*rig
	app     *lookuptest.App
	nodeApp *lookuptest.App // the node's application, which never responds
	calls   atomic.Int64    // of Check and Acquire, by the gateway
}

// newLookupRig returns a rig in a bubble. The gateway fails open. See lookupPolicy for fields and extra.
func newLookupRig(t *testing.T, s setup, fields, extra string) *lookupRig {
	t.Helper()
	r := &lookupRig{app: new(lookuptest.App), nodeApp: new(lookuptest.App)}
	r.nodeApp.Override(lookuptest.Hang)
	s.network = newMemoryNetwork(t)
	if s.node == nil {
		s.node = lookupPolicy(t, r.nodeApp.Serve(t, listen(t, s.network)), fields, extra)
	}
	change := s.config
	s.config = func(c *config.Config) {
		c.Policy, c.Fail = lookupPolicy(t, r.app.Serve(t, listen(t, s.network)), fields, extra), client.FailOpen
		c.Routes = append(c.Routes,
			route.Rule{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens"},
			route.Rule{Pattern: "/search", Meters: map[string]uint32{"search": 1}},
			route.Rule{Pattern: "/unlimited", Unlimited: true},
		)
		c.Routes[1].Tiers = []string{"pro"}
		if change != nil {
			change(c)
		}
	}
	s.limiter = func(c *client.Client) gateway.Limiter { return countingLimiter{c, &r.calls} }
	r.rig = newRig(t, s)
	return r
}

type countingLimiter struct {
	gateway.Limiter
	calls *atomic.Int64
}

func (c countingLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	c.calls.Add(1)
	return c.Limiter.Check(ctx, req)
}

func (c countingLimiter) Acquire(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
	c.calls.Add(1)
	return c.Limiter.Acquire(ctx, req)
}

// wantPassed requires status 200 with these rate-limit headers.
func (r result) wantPassed(t *testing.T, limit, remaining int64) {
	t.Helper()
	if r.status != 200 {
		t.Fatalf("status %d, body %s; want 200", r.status, r.body)
	}
	if l, left := r.number(t, "X-RateLimit-Limit"), r.number(t, "X-RateLimit-Remaining"); l != limit || left != remaining {
		t.Errorf("%d of %d are left, want %d of %d", left, l, remaining, limit)
	}
}
