package httpauth_test

import (
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

func TestDryRunHeader(t *testing.T) {
	p, err := policy.Parse([]byte(`
tiers:
  pro: {windows: [{limit: 100, per: 1h}], concurrent: 5}
  trial: {windows: [{limit: 1, per: 1h}], concurrent: 5, shadow: true}
default_tier: pro
`))
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) { c.Policy = p })
	// The trial's first request is within its limit, and the others are over it.
	for _, path := range []string{"/v1/auth", "/v1/auth?lease=1", "/v1/idempotent-auth"} {
		r.do("GET", path, "", "X-Api-Key", "a", httpauth.TierHeader, "trial").wants(t, 200, "", httpauth.DryRunHeader, "1")
		r.do("GET", path, "", "X-Api-Key", "b", httpauth.DryRunHeader, "1").wants(t, 200, "", httpauth.DryRunHeader, "")
	}
}
