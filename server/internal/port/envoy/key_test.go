package envoy_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/server"
)

// For CGI applications X_Api_Key and X-Api-Key are the same header. A client once sent both, and the node counted one
// key while the API used the other.
func TestUnderscoresMakeNoOtherHeader(t *testing.T) {
	r := start(t, nil)
	for _, headers := range [][]string{
		{"x-api-key", "throwaway", "x_api_key", "victim"},
		{"x-api-key", "throwaway", "X-Api_Key", "victim"},
		{"authorization", "Bearer throwaway", "x_api_key", "victim"},
	} {
		if got := r.authorize(t, nil, headers...).GetDeniedResponse().GetStatus().GetCode(); got != 401 {
			t.Errorf("%v: %v, want 401", headers, got)
		}
	}
	if r.authorize(t, nil, "authorization", "Bearer a", "x_api_key", "a").GetOkResponse() == nil {
		t.Error("one key that is shown twice is denied")
	}
	resp, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{HeaderMap: &corev3.HeaderMap{
			Headers: []*corev3.HeaderValue{{Key: "X-Api-Key", RawValue: []byte("throwaway")}, {Key: "X_Api_Key", RawValue: []byte("victim")}},
		}}},
	}})
	if err != nil || resp.GetDeniedResponse().GetStatus().GetCode() != 401 {
		t.Errorf("raw headers: %v, %v", resp, err)
	}
}

func TestNoClientCanChooseAnInternalKey(t *testing.T) {
	r := start(t, nil)
	for _, key := range []string{"ip:203.0.113.7", "ip:2001:db8::/64", keyname.OrganizationKey("org_17"), keyname.NewItem("free").Key()} {
		for _, headers := range [][]string{{"x-api-key", key}, {"authorization", "Bearer " + key}} {
			if got := r.authorize(t, nil, headers...).GetDeniedResponse().GetStatus().GetCode(); got != 401 {
				t.Errorf("external authorization with %v: %v, want 401", headers, got)
			}
		}
		if got := r.limit(t, 1, descriptor("api_key", key)); string(got.GetRawBody()) != noSuchKey {
			t.Errorf("rate limit service with %q: %v", key, got)
		}
	}
}

// Request ids are logged. If a client sends its key as the request id, the log must not have it.
func TestNoLogTellsAKeyThatIsSentAsRequestID(t *testing.T) {
	const key = "sk_live_0123456789abcdef"
	log := new(testlog.Log)
	r := start(t, func(c *server.Config) {
		c.Log = log.Logger(slog.LevelDebug)
	})
	for _, id := range []string{key, key, key, "request-of-" + key + ".1"} {
		resp := r.authorize(t, nil, "x-api-key", key, "x-request-id", id)
		if strings.Contains(resp.String(), key) {
			t.Errorf("%s: the answer is %v", id, resp)
		}
		r.wait(2 * time.Second) // each denial is due to be logged
	}
	r.authorize(t, nil, "x-api-key", key, "x-request-id", "req-9")
	if text := log.String(); strings.Contains(text, key) || !strings.Contains(text, "msg=denied") || !strings.Contains(text, "request_id=req-9") {
		t.Errorf("the log has the key, or no denials: %s", text)
	}
}
