//go:build gateways

package gateways_test

import (
	"net/http"
	"testing"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

const organizationLimited = `{"success":false,"error":"rate_limit_exceeded",` +
	`"message":"The organization of this API key has reached its rate limit. Please wait a moment and try again."}`

func TestLookedUpCustomers(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			var app lookuptest.App
			withLookup, err := policy.Parse([]byte("tiers: {pro: {windows: [{limit: 5}]}}\ncall_limits: {}\nkey_lookup: {url: '" + app.Serve(t, listen(t)) + "'}"))
			if err != nil {
				t.Fatal(err)
			}
			node := startNode(t, func(c *server.Config) { c.Policy = withLookup })
			g := p.start(t, before(node.Addr(), node.HTTPAddr(), startAPI(t).at))
			// As the contract says, a client tries again after 503. A busy machine may need that.
			verified := func(key string) (a answer) {
				testwait.Until(t, "the key is verified", func() bool {
					a = g.send(t, "GET", "/api/items", key, "")
					return a.status != http.StatusServiceUnavailable
				})
				return a
			}

			first, second := newKey(), newKey()
			for _, key := range []string{first, second} {
				app.Set(key, `{"tier": "pro", "organization": {"id": "acme", "limits": "=2/1m"}}`)
			}
			verified(first).wants(t, 200, "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1")
			verified(second).wants(t, 200, "X-RateLimit-Remaining", "0")
			verified(first).says(t, 429, organizationLimited, "Retry-After", "60")
			verified(newKey()).says(t, 401, noSuchKey)

			app.Override(lookuptest.Fail)
			g.send(t, "GET", "/api/items", newKey(), "").wants(t, 503, "Retry-After", "1", "Content-Type", "application/json")
		})
	}
}
