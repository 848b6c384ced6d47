package httpauth_test

import (
	"net/http"
	"strings"
	"testing"
)

// Users run their own configurations for Caddy, HAProxy and Traefik, which no test starts. This is
// what those configurations send and read, so the names are written out. Caddy sends lease=0 and
// empty headers for the settings that a route doesn't have.
func TestCallsOfUsersOwnProxies(t *testing.T) {
	const query = "?deny_status=403&wait=600ms&lease=0&ttl=60s"
	for _, method := range []string{http.MethodGet, http.MethodHead} {
		for path, tries := range map[string]int{"/v1/auth": 1, "/v1/idempotent-auth": 2} {
			t.Run(method+path, func(t *testing.T) {
				r := start(t, nil)
				call := func(idempotencyKey string) answer {
					return r.do(method, path+query, "", "Authorization", "Bearer "+key,
						"X-Sluice-Token", token, "X-Sluice-Idempotency-Key", idempotencyKey,
						"X-Sluice-Tier", "", "X-Sluice-Cost", "", "X-Sluice-Attempt", "retry", "X-Sluice-Node", "")
				}
				for range tries {
					call("first").wants(t, 200, "", "X-RateLimit-Limit", "2", "X-RateLimit-Remaining", "1",
						"X-RateLimit-Reset", "1800000060", "X-RateLimit-Lease", "")
				}
				call("second").wants(t, 200, "", "X-RateLimit-Remaining", "0")
				call("third").wants(t, 403, "", "Retry-After", "60",
					"X-RateLimit-Status", "429", "X-RateLimit-Body", strings.TrimSpace(limited))
			})
		}
	}
}
