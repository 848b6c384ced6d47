package httpauth_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// The client of a gateway without the token must see neither a 401 nor the API.
func TestAGatewayWithoutTheTokenGetsADenial(t *testing.T) {
	var log logText
	r := start(t, func(c *server.Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	for _, path := range []string{"/v1/auth", "/v1/idempotent-auth"} {
		for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost} {
			for _, wrong := range []string{"", "replaced"} {
				headers := []string{"X-Api-Key", key, httpauth.TokenHeader, wrong}
				if a := r.do(method, path, "", headers...); a.status != 503 || a.header.Get("Retry-After") == "" {
					t.Errorf("%s %s with the token %q: %+v", method, path, wrong, a)
				}
				r.do(method, path+"?deny_status=403&ttl=invalid", "", headers...).
					wants(t, 403, "", httpauth.StatusHeader, "503", "WWW-Authenticate", "", httpauth.OverloadedHeader, "")
			}
		}
	}
	r.auth("", "X-Api-Key", key).wants(t, 200, "", "X-RateLimit-Remaining", "1")

	text := log.String()
	if strings.Count(text, "rejected a caller") != 2 || !strings.Contains(text, "sent no X-Sluice-Token") || !strings.Contains(text, "not in --http-token-file") {
		t.Errorf("the log must have one line for each cause:\n%s", text)
	}
	if strings.Contains(text, "replaced") || strings.Contains(text, key) {
		t.Errorf("the log has a token or a key:\n%s", text)
	}
}

// Authorization comes from the gateway's client.
func TestTheTokenCountsOnlyInItsOwnHeader(t *testing.T) {
	r := start(t, nil)
	if a := r.auth("", "Authorization", "Bearer "+token, httpauth.TokenHeader, ""); a.status != 503 {
		t.Errorf("got %+v", a)
	}
}

func TestALeaseCannotBeEndedWithoutTheToken(t *testing.T) {
	r := start(t, nil)
	path := "/v1/leases/" + r.auth("?lease=1", "X-Api-Key", key).header.Get(httpauth.LeaseHeader)
	if a := r.do(http.MethodDelete, path, "", httpauth.TokenHeader, ""); a.status != 401 || !strings.Contains(a.body, httpauth.TokenHeader) {
		t.Errorf("without the token: %+v", a)
	}
	r.do(http.MethodDelete, path, "").wants(t, 204, "")
}
