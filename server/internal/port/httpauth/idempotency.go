package httpauth

import (
	"net/http"
	"strings"
)

// A gateway opts in to idempotency keys by calling idempotentAuthPath. A header, a query parameter or
// a token wouldn't do: many gateways pass on their client's headers and query, and a client that
// chose the key could repeat one paid request for free.
const (
	authPath           = "/v1/auth"
	idempotentAuthPath = "/v1/idempotent-auth"
)

// IdempotencyKeyHeader has the same random value in every try of one request, so that the request
// counts once. Only /v1/idempotent-auth reads it.
const IdempotencyKeyHeader = "X-Sluice-Idempotency-Key"

const maxIdempotencyKey = 128 // bytes

func isAuthPath(p string) bool { return p == authPath || p == idempotentAuthPath }

// extendsAuthPath reports whether a gateway has appended something to authPath, such as its client's
// path. A ServeMux must not see p then, because it would redirect /v1/auth/../idempotent-auth.
func extendsAuthPath(p string) bool {
	return len(p) > len(authPath) && strings.HasPrefix(p, authPath)
}

// idempotencyKeyOf returns "" unless the gateway has opted in and sent one valid key. An invalid key
// is not an error, because an error could make the gateway fail open. Each try then counts.
func idempotencyKeyOf(r *http.Request) string {
	if r.URL.Path != idempotentAuthPath {
		return ""
	}
	values := r.Header[IdempotencyKeyHeader]
	if len(values) != 1 || len(values[0]) > maxIdempotencyKey {
		return ""
	}
	// A comma is the sign of a repeated header that a proxy has combined.
	if strings.ContainsFunc(values[0], func(c rune) bool { return c <= ' ' || c > '~' || c == ',' }) {
		return ""
	}
	return values[0]
}
