package httpauth_test

import (
	"net/http"
	"testing"
)

// The test's client follows redirects, as some gateways do.
func TestAnAppendedPathDoesNotOptIn(t *testing.T) {
	r := start(t, nil)
	for _, suffix := range []string{"/../idempotent-auth", "/%2e%2e/idempotent-auth", "/../%69dempotent-auth", "/a%2Fb/../../idempotent-auth", "/v1/idempotent-auth"} {
		if a := r.auth(suffix, "X-Api-Key", key); a.status != http.StatusNotFound {
			t.Errorf("%s: got %d, want 404", suffix, a.status)
		}
	}
}
