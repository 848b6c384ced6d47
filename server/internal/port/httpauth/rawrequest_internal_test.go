package httpauth

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
)

// rawRequests says for each request whether it may be rejected without net/http.
var rawRequests = map[string]bool{
	"GET /v1/idempotent-auth HTTP/1.1\r\nX-Api-Key: k\r\nX-Sluice-Idempotency-Key: i\r\n\r\n":          true,
	"HEAD /v1/idempotent-auth?wait=250ms HTTP/1.1\r\nX-Api-Key: k\r\n\r\n":                             true,
	"GET /v1/auth HTTP/1.1\r\nAuthorization: Bearer k\r\n\r\n":                                         true,
	"HEAD /v1/auth?deny_status=403&wait=250ms&lease=1 HTTP/1.1\r\nx_api_key:k\r\n\r\n":                 true,
	"GET /v1/auth?scoped=1 HTTP/1.1\r\nX-Api-Key: k/a\r\nX-Sluice-Scope: a\r\nX-Request-Id: k\r\n\r\n": true,
	"GET /v1/auth?wait=1h HTTP/1.1\r\nX-Api-Key: k\r\nContent-Length: 0\r\nX-Request-Id: i\r\n\r\n":    true,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nx-sluice-token: t\r\n\r\n":                               true,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nX-Sluice-Token:\r\n\r\n":                                 true,

	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nX-Sluice-Token:\r\nX-Sluice-Token: t\r\n\r\n": false,
	"GET /v1/auth HTTP/1.1\r\n\r\n":                                               false,
	"GET /v1/auth HTTP/1.0\r\nX-Api-Key: k\r\n\r\n":                               false,
	"GET /v1/authors HTTP/1.1\r\nX-Api-Key: k\r\n\r\n":                            false,
	"GET /v1/auth?w%61it=10ms HTTP/1.1\r\nX-Api-Key: k\r\n\r\n":                   false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\n":                                   false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\n\r\nGET":                            false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\n\nGET /: HTTP/1.1\r\n\r\n":            false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\n folded: line\r\n\r\n":              false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nX_Api_Key: other\r\n\r\n":           false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nContent-Length: 5\r\n\r\n":          false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nContent-Length : 5\r\n\r\n":         false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nTransfer-Encoding: chunked\r\n\r\n": false,
	"GET /v1/auth HTTP/1.1\r\nX-Api-Key: k\r\nConnection: close\r\n\r\n":          false,
}

func scan(data string) (rawRequest, bool) {
	if !isOneAuthHeader([]byte(data)) {
		return rawRequest{}, false
	}
	return scanRequest(data)
}

func TestOnlyOrdinaryRequestsAreScanned(t *testing.T) {
	for data, want := range rawRequests {
		if _, got := scan(data); got != want {
			t.Errorf("%q: got %v", data, got)
		}
	}
}

func FuzzScanAgreesWithNetHTTP(f *testing.F) {
	for data := range rawRequests {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		got, ok := scan(data)
		in := bufio.NewReader(strings.NewReader(data))
		r, err := http.ReadRequest(in)
		if !ok || err != nil {
			return
		}
		if rest, _ := io.ReadAll(in); len(rest) > 0 || r.Body != http.NoBody || r.Close || !isAuthPath(r.URL.Path) {
			t.Fatalf("net/http reads %+v, and leaves %q", r, rest)
		}
		query := r.URL.Query()
		want := rawRequest{
			head: r.Method == http.MethodHead, key: apiKeyOf(r.Header), token: r.Header.Get(TokenHeader),
			scoped: query.Get("scoped") == "1", lease: query.Get("lease") == "1",
		}
		want.wait, _ = parseWait(query.Get("wait"))
		if want.scoped {
			want.key, _ = decide.CutScope(want.key, r.Header.Get(ScopeHeader))
		}
		want.id = usableID(r.Header.Get(contract.HeaderRequestID), apiKeyOf(r.Header), want.key)
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
