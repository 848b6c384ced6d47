package httpauth_test

import (
	"fmt"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// startWithListedKey starts a node whose policy lists key in the tier pro.
func startWithListedKey(t *testing.T) *rig {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, policyFile+`  - {sha256: "%s", tier: pro}`,
		policy.HashKey(revoked), policy.HashKey(banned), policy.HashKey(key)))
	if err != nil {
		t.Fatal(err)
	}
	return start(t, func(c *server.Config) { c.Policy = p })
}

func TestScopedKeyKeepsItsTierAndStatus(t *testing.T) {
	r := startWithListedKey(t)
	for _, scope := range []string{"export", "/api/a&b"} {
		ask := func(key string) answer {
			return r.auth("?scoped=1", "X-Api-Key", key+"/"+scope, httpauth.ScopeHeader, scope, "X-Request-Id", key)
		}
		ask(key).wants(t, 200, "", "X-RateLimit-Limit", "60", "X-RateLimit-Remaining", "59")
		ask(revoked).wants(t, 401, noSuchKey)
		if a := ask(banned); a.status != 403 || a.header.Get("X-Request-Id") == banned {
			t.Errorf("a suspended key got %d with the request id %q", a.status, a.header.Get("X-Request-Id"))
		}
	}
	r.auth("", "X-Api-Key", key).wants(t, 200, "", "X-RateLimit-Remaining", "59")
}

// A node that knows no scopes counts KEY/SCOPE as a key, so a cluster of both kinds has one count.
func TestScopedKeySharesItsCountWithTheWholeKey(t *testing.T) {
	r := start(t, nil)
	r.auth("", "X-Api-Key", key+"/export").wants(t, 200, "", "X-RateLimit-Remaining", "1")
	r.auth("?scoped=1", "X-Api-Key", key+"/export", httpauth.ScopeHeader, "export").wants(t, 200, "", "X-RateLimit-Remaining", "0")
}

func TestScopeNeedsTheQueryAndAMatchingKey(t *testing.T) {
	r := startWithListedKey(t)
	for _, c := range []struct{ query, key, scope string }{
		{"", key + "/a", "a"},
		{"?scoped=0", key + "/b", "b"},
		{"?scoped=1", key + "/c", "other"},
		{"?scoped=1", key + "/", ""},
		{"?scoped=1", "/d", "d"},
	} {
		r.auth(c.query, "X-Api-Key", c.key, httpauth.ScopeHeader, c.scope).wants(t, 200, "", "X-RateLimit-Limit", "2")
	}
}
