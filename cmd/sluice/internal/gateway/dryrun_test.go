package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/gateway"
	"github.com/overten/sluice/internal/modelapi"
	"github.com/overten/sluice/limiter/policy"
)

// Each request reserves 110 tokens and uses 35. Near the end of the limit it has to ask for less. With
// shadow tiers the log must mark the requests that enforcement denies, and add up to the node's counts.
func TestADryRunOfTokensLogsWhatEnforcementDenies(t *testing.T) {
	const file = `
tiers:
  anonymous: {windows: [{limit: 100}]}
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
			r := newRig(t, setup{node: p, upstream: replying(200, cachedUsage), config: func(c *gateway.Config) {
				c.Policy, c.Routes = p, []gateway.Route{{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens"}}
			}})
			lines := r.logAccess(t)
			for range 17 {
				r.post(t, chatPath, pro, chat)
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
