package httpauth

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestOnlyOneValidIdempotencyKeyOnItsOwnPathIsRead(t *testing.T) {
	longest := strings.Repeat("k", 128)
	for _, c := range []struct {
		target string
		values []string
		want   string
	}{
		{"/v1/idempotent-auth?wait=1s", []string{longest}, longest},
		{"/v1/idempotent-auth", nil, ""},
		{"/v1/idempotent-auth", []string{longest + "k"}, ""},
		{"/v1/idempotent-auth", []string{"a", "b"}, ""},
		{"/v1/idempotent-auth", []string{"a,b"}, ""},
		{"/v1/idempotent-auth", []string{"\xff"}, ""},
		{"/v1/auth", []string{"a"}, ""},
		{"/v1/auth?/v1/idempotent-auth", []string{"a"}, ""},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, c.target, nil)
		r.Header[IdempotencyKeyHeader] = c.values
		if got := idempotencyKeyOf(r); got != c.want {
			t.Errorf("%s with %q: got %q, want %q", c.target, c.values, got, c.want)
		}
	}
}
