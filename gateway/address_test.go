package gateway_test

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

// An address that the gateway's policy blocks is refused even if no node decides.
func TestBlockedAddressInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := testPolicy(t, "  - {sha256: "+policy.HashKey("ip:127.0.0.1")+", status: suspended}\n")
		r := newRig(t, setup{config: func(c *config.Config) { c.Policy = p }, limiter: deadLimiter(t, client.FailOpen)})
		for _, path := range []string{"/public", "/"} {
			r.request(t, "GET", path, "", nil).wantError(t, contract.Forbidden)
		}
		if res := r.request(t, "GET", "/public", free, nil); res.status != 200 {
			t.Errorf("with a key: status %d", res.status)
		}
	})
}

func TestAnonymous(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		for want := int64(4); want >= 1; want-- {
			res := r.request(t, "GET", "/", "", nil)
			res.wantError(t, contract.InvalidAPIKey)
			if got := res.number(t, contract.HeaderRemaining); got != want {
				t.Errorf("remaining is %d, want %d", got, want)
			}
		}
		if res := r.request(t, "GET", "/public", "", nil); res.status != 200 || res.number(t, contract.HeaderRemaining) != 0 {
			t.Errorf("public route: status %d", res.status)
		}
		r.request(t, "GET", "/", "", nil).wantError(t, contract.RateLimitExceeded)
		r.request(t, "GET", "/public", "", nil).wantError(t, contract.RateLimitExceeded)
		if res := r.request(t, "GET", "/public", free, nil); res.number(t, contract.HeaderLimit) != 10 {
			t.Error("with a key, the public route does not count for the key")
		}
	})
}

// Addresses may have limits that no tier of the policy has.
func TestAnonymousWithLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := testPolicy(t, "call_limits: {limit: 100}\n")
		r := newRig(t, setup{node: p, config: func(c *config.Config) { c.Policy, c.Anonymous.Tier = p, "=3/1m" }})
		for want := int64(2); want >= 0; want-- {
			res := r.request(t, "GET", "/public", "", nil)
			if got := res.number(t, contract.HeaderRemaining); res.status != 200 || got != want || res.number(t, contract.HeaderLimit) != 3 {
				t.Errorf("status %d, remaining %d; want 200, %d", res.status, got, want)
			}
		}
		r.request(t, "GET", "/public", "", nil).wantError(t, contract.RateLimitExceeded)
		if n := r.logs.count("the nodes' policy does not allow counting by IP address"); n != 0 {
			t.Error("the node did not count the address")
		}
	})
}

// The built-in policy of a node has no tier for addresses: they get 60 a minute.
func TestAnonymousWithoutConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) { *c = config.Default() }})
		for range 60 {
			r.request(t, "GET", "/", "", nil).wantError(t, contract.InvalidAPIKey)
		}
		r.request(t, "GET", "/", "", nil).wantError(t, contract.RateLimitExceeded)
		if n := r.logs.count("the nodes' policy does not allow counting by IP address"); n != 0 {
			t.Error("the node did not count the address")
		}
	})
}

func TestNodeThatCannotCountAddresses(t *testing.T) {
	for name, s := range map[string]setup{
		"all keys must be known": {limiter: func(c *client.Client) gateway.Limiter { return addressRejectingLimiter{c} }},
		"no such tier":           {node: policy.Default()},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := newRig(t, s)
			for want := int64(4); want >= 0; want-- {
				res := r.request(t, "GET", "/public", "", nil)
				res.wantHeaders(t)
				if got := res.number(t, contract.HeaderRemaining); res.status != 200 || got != want {
					t.Errorf("status %d, remaining %d; want 200, %d", res.status, got, want)
				}
			}
			res := r.request(t, "GET", "/", "", nil)
			res.wantError(t, contract.RateLimitExceeded)
			if wait := res.number(t, contract.HeaderRetryAfter); wait != 60 {
				t.Errorf("Retry-After is %d", wait)
			}
			if n := r.logs.count("the nodes' policy does not allow counting by IP address"); n != 1 {
				t.Errorf("warned %d times, want once", n)
			}
		})
	}
}

func TestRequiringKnownKeysIsNoMistake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := testPolicy(t, "require_known_keys: true\n")
		r := newRig(t, setup{node: p, config: func(c *config.Config) { c.Policy = p }})
		r.request(t, "GET", "/", "", nil).wantError(t, contract.InvalidAPIKey)
		if n := r.logs.count("the nodes' policy does not allow counting by IP address"); n != 0 {
			t.Errorf("warned %d times", n)
		}
	})
}

func TestAddresses(t *testing.T) {
	trusted := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8")}
	tests := []struct {
		name    string
		trusted []netip.Prefix
		a, b    string // X-Forwarded-For of two clients
		same    bool
	}{
		{"one IPv6 network of 64 bits", trusted, "2001:db8::1", "2001:db8::ffff:2", true},
		{"two IPv6 networks of 64 bits", trusted, "2001:db8::1", "2001:db8:0:1::1", false},
		{"two IPv4 addresses", trusted, "203.0.113.7", "203.0.113.8", false},
		{"IPv4 in IPv6", trusted, "203.0.113.7", "::ffff:203.0.113.7", true},
		{"spoofed, peer not trusted", nil, "203.0.113.7", "203.0.113.8", true},
		{"spoofed, left of the client", trusted, "1.1.1.1, 203.0.113.7", "2.2.2.2, 203.0.113.7", true},
		{"spoofed, as a trusted proxy", trusted, "1.1.1.1, 10.0.0.1, 203.0.113.7", "203.0.113.7", true},
		{"behind two proxies", trusted, "203.0.113.7, 10.0.0.1", "203.0.113.8, 10.0.0.1", false},
		{"no address", trusted, "1.1.1.1, nonsense", "2.2.2.2, nonsense", true},
		{"ports", trusted, "203.0.113.7:1234", "203.0.113.7:99", true},
	}
	for _, test := range tests {
		runInBubble(t, test.name, func(t *testing.T) {
			r := newRig(t, setup{config: func(c *config.Config) { c.TrustedProxies = test.trusted }})
			for i, xff := range []string{test.a, test.b} {
				res := r.request(t, "GET", "/", "", nil, header{"X-Forwarded-For", xff})
				want := int64(4)
				if i == 1 && test.same {
					want = 3
				}
				if got := res.number(t, contract.HeaderRemaining); got != want {
					t.Errorf("%s: remaining is %d, want %d", xff, got, want)
				}
			}
		})
	}
}
