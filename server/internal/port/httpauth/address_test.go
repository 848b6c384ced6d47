package httpauth_test

import (
	"fmt"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

func TestNoClientCanChooseAnInternalKey(t *testing.T) {
	r := start(t, nil)
	const address = "ip:203.0.113.7"
	for _, internal := range []string{
		address, "ip:2001:db8::/64", keyname.OrganizationKey("org_17"), keyname.NewItem("free").Key(), keyname.UnverifiedKey(key),
	} {
		for _, path := range []string{"/v1/auth", "/v1/auth?lease=1", "/v1/idempotent-auth", "/v1/auth?address=0"} {
			r.do("GET", path, "", "X-Api-Key", internal).wants(t, 401, noSuchKey)
			r.do("GET", path, "", "Authorization", "Bearer "+internal).wants(t, 401, noSuchKey)
		}
		r.auth("?scoped=1", "X-Api-Key", internal+"/export", httpauth.ScopeHeader, "export").wants(t, 401, noSuchKey)
	}
	r.auth("?address=1", "X-Api-Key", address).wants(t, 200, "", "X-RateLimit-Remaining", "1")
}

func TestAddressesHaveTheKeysThatTheGatewayGivesThem(t *testing.T) {
	p, err := policy.Parse(fmt.Appendf(nil, policyFile+"  - {sha256: %q, tier: pro}\n  - {sha256: %q, tier: pro}",
		policy.HashKey(revoked), policy.HashKey(banned), policy.HashKey("ip:203.0.113.7"), policy.HashKey("ip:2001:db8::/64")))
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) { c.Policy = p })
	for _, c := range []struct{ sent, remaining string }{
		{"ip:203.0.113.7", "59"},
		{"ip:::ffff:203.0.113.7", "58"},
		{"ip:203.0.113.8", "1"},
		{"ip:2001:db8::1", "59"},
		{"ip:2001:DB8::ffff:2%eth0", "58"},
		{"ip:2001:db8::/64", "57"},
		{"ip:2001:db8:0:1::1", "1"},
		{"ip:unix:", "1"},
	} {
		r.auth("?address=1", "X-Api-Key", c.sent).wants(t, 200, "", "X-RateLimit-Remaining", c.remaining)
	}
	r.auth("?address=1", "X-Api-Key", revoked).wants(t, 401, noSuchKey)
}
