package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// A reservingLimiter counts calls of AcquireAll.
type reservingLimiter struct {
	*client.Client
	calls atomic.Int64
}

func (l *reservingLimiter) AcquireAll(ctx context.Context, runs ...client.AcquireRequest) (client.AllGrant, error) {
	l.calls.Add(1)
	return l.Client.AcquireAll(ctx, runs...)
}

// Each request reserves 110 tokens and uses 35. Near the end of the limit it gets less. With
// shadow tiers the log must mark the requests that enforcement denies, and add up to the node's counts.
func TestADryRunOfTokensLogsWhatEnforcementDenies(t *testing.T) {
	const file = `
tiers:
  anonymous: {windows: [{limit: 100}], meters: {tokens: unlimited}}
  own: {windows: [{limit: 100}], meters: {tokens: [{limit: 1000}]}, shadow: %t}
  company: {windows: [{limit: 100}], meters: {tokens: [{limit: 300}]}, shadow: %t}
default_tier: anonymous
organizations: {acme: {tier: company}}
keys: [{sha256: "%s", tier: own, organization: acme}]`
	for _, test := range []struct {
		keyShadow, organizationShadow bool
		overLimit                     string
		keyTokens                     uint32
	}{
		{false, false, `"status":429`, 9 * 35},
		{true, true, `"would_deny":"rate_limited","would_deny_subject":"organization"`, 9 * 35},
		{false, true, `"would_deny":"rate_limited","would_deny_subject":"organization"`, 17 * 35},
	} {
		runInBubble(t, fmt.Sprint(test.keyShadow, test.organizationShadow), func(t *testing.T) {
			p := mustParse(t, fmt.Sprintf(file, test.keyShadow, test.organizationShadow, policy.HashKey(pro)))
			counting := &reservingLimiter{}
			limiter := func(c *client.Client) gateway.Limiter {
				counting.Client = c
				return counting
			}
			r := newRig(t, setup{node: p, limiter: limiter, upstream: replying(200, cachedUsage), config: func(c *config.Config) {
				c.Policy, c.Routes = p, []route.Rule{{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens"}}
			}})
			lines := r.logAccess(t)
			for range 17 {
				r.post(t, chatPath, pro, chat)
			}
			if calls := counting.calls.Load(); calls != 17 {
				t.Errorf("17 requests took %d calls", calls)
			}
			var key, organization uint32
			for i, line := range lines() {
				key, organization = key+line.Units["tokens"], organization+line.OrganizationUnits["tokens"]
				if strings.Contains(line.text, test.overLimit) != (i >= 9) || line.Charge != "confirmed" {
					t.Errorf("line %d is %s", i, line.text)
				}
			}
			counted := [2]uint32{r.used(t, pro, "", "tokens"), r.used(t, "acme", policy.OrganizationTier, "tokens")}
			if want := [2]uint32{test.keyTokens, 9 * 35}; counted != want || [2]uint32{key, organization} != want {
				t.Errorf("the node has %v tokens, and the log %d and %d, want %v", counted, key, organization, want)
			}
		})
	}
}
