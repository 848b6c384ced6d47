package gateway_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// The node's application never responds, so the node can only have the quota from the gateway.
func TestTheGatewaySendsTheQuota(t *testing.T) {
	const file = `
tiers:
  month: {windows: [{limit: 1, per: calendar_month}], concurrent: 2, meters: {tokens: [{limit: 1, per: calendar_month}]}}
  wide: {windows: [{limit: 1000}], concurrent: 2, meters: {tokens: unlimited}}
  anonymous: {windows: [{limit: 5}], concurrent: none, meters: {tokens: unlimited}}
organizations: {listed: {tier: month}}
`
	for name, entry := range map[string]string{
		"key":                              `{"tier": "month", "renews_on": 17, "quota": QUOTA}`,
		"organization":                     `{"organization": {"id": "o", "tier": "month", "quota": QUOTA}}`,
		"listed organization":              `{"organization": {"id": "listed", "quota": QUOTA}}`,
		"own tier and organization":        `{"tier": "wide", "organization": {"id": "o", "tier": "month", "quota": QUOTA}}`,
		"own tier and listed organization": `{"tier": "wide", "organization": {"id": "listed", "quota": QUOTA}}`,
	} {
		runInBubble(t, name, func(t *testing.T) {
			app, nodeApp := new(lookuptest.App), new(lookuptest.App)
			nodeApp.Override(lookuptest.Hang)
			s := setup{network: newMemoryNetwork(t), upstream: replying(200, `{"usage":{"total_tokens":42}}`)}
			s.node = mustParse(t, file+"key_lookup: {url: '"+nodeApp.Serve(t, listen(t, s.network))+"'}")
			s.config = func(c *config.Config) {
				c.Policy = mustParse(t, file+"key_lookup: {ttl: 1s, url: '"+app.Serve(t, listen(t, s.network))+"'}")
				c.Routes = []route.Rule{{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens"}, {Pattern: "/run", Run: true}}
				addUsageRoute(c)
			}
			r := newRig(t, s)
			app.Set(customer, strings.Replace(entry, "QUOTA", `{"requests": 3, "tokens": 5000}`, 1))
			r.request(t, "GET", "/", customer, nil).wantPassed(t, 3, 2)
			r.request(t, "GET", "/run", customer, nil).wantPassed(t, 3, 1)
			r.post(t, chatPath, customer, chat).wantPassed(t, 3, 0)
			if got := r.request(t, "GET", "/", customer, nil); got.status != 429 {
				t.Errorf("status %d with the quota used up", got.status)
			}
			app.Set(customer, strings.Replace(entry, "QUOTA", `{"requests": 9, "tokens": 5000}`, 1))
			time.Sleep(3 * time.Second)
			r.request(t, "GET", "/", customer, nil).wantPassed(t, 9, 5)
			u := new(r.usage(t, customer))
			if u.Organization != nil {
				u = u.Organization
			}
			if tokens := u.Meters["tokens"][0]; u.Windows[0].Limit != 9 || tokens.Limit != 5000 || tokens.Used != 42 {
				t.Errorf("usage: %+v", u)
			}
		})
	}
}

// The node's application never responds, so only the gateway knows of the suspension.
func TestAListedKeyIsSuspendedWithItsOrganizationAndNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := "tiers: {pro: {windows: [{limit: 9, per: 1h}]}, anonymous: {windows: [{limit: 5}]}}\norganizations: {listed: {tier: pro}}\n" +
			"keys: [{sha256: " + policy.HashKey(colleague) + ", tier: '@organization', organization: listed}]\n"
		app, nodeApp := new(lookuptest.App), new(lookuptest.App)
		nodeApp.Override(lookuptest.Hang)
		s := setup{network: newMemoryNetwork(t)}
		s.node = mustParse(t, file+"key_lookup: {url: '"+nodeApp.Serve(t, listen(t, s.network))+"'}")
		s.config = func(c *config.Config) {
			c.Policy, c.Routes = mustParse(t, file+"key_lookup: {ttl: 1s, url: '"+app.Serve(t, listen(t, s.network))+"'}"), nil
		}
		r := newRig(t, s)
		app.Set(customer, `{"organization": {"id": "listed", "status": "canceled"}}`)
		for _, key := range []string{customer, colleague, colleague} {
			if got := r.request(t, "GET", "/", key, nil); got.status != 403 {
				t.Errorf("status %d", got.status)
			}
		}
		app.Set(customer, `{"organization": {"id": "listed"}}`)
		time.Sleep(3 * time.Second)
		r.request(t, "GET", "/", colleague, nil).wantPassed(t, 9, 8)
	})
}
