package envoy_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

// authorize asks for the decision about an HTTP request. headers are alternating names and values.
func (r *rig) authorize(t *testing.T, extensions map[string]string, headers ...string) *authv3.CheckResponse {
	t.Helper()
	in := make(map[string]string)
	for i := 0; i < len(headers); i += 2 {
		in[headers[i]] = headers[i+1]
	}
	resp, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		ContextExtensions: extensions,
		Request:           &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{Headers: in}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// headerLine returns headers on one line.
func headerLine(all []*corev3.HeaderValueOption) string {
	var list []string
	for _, h := range all {
		if h.GetAppendAction() != corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD {
			list = append(list, "appended")
		}
		list = append(list, strings.ToLower(h.GetHeader().GetKey())+"="+h.GetHeader().GetValue())
	}
	return strings.Join(list, " ")
}

// private ends the headers of an allowed request.
const private = " appended cache-control=private appended vary=Authorization, X-Api-Key"

func TestAuthz(t *testing.T) {
	r := start(t, nil)
	ok := r.authorize(t, nil, "authorization", "Bearer a", "x-sluice-tier", "pro", "tier", "pro", "x-request-id", "req-7")
	if got, want := headerLine(ok.GetOkResponse().GetResponseHeadersToAdd()), "x-ratelimit-limit=2 x-ratelimit-remaining=1 x-ratelimit-reset=1800000060 x-request-id=req-7"+private; got != want || ok.GetStatus().GetCode() != 0 {
		t.Errorf("allowed: %v %q, want %q", ok.GetStatus(), got, want)
	}
	r.authorize(t, nil, "x-api-key", "a")
	no := r.authorize(t, nil, "x-api-key", "a", "x-request-id", "req-8").GetDeniedResponse()
	if no.GetStatus().GetCode() != 429 || no.GetBody() != limited ||
		headerLine(no.GetHeaders()) != "cache-control=no-store content-type=application/json retry-after=60 x-ratelimit-limit=2 x-ratelimit-remaining=0 x-ratelimit-reset=1800000060 x-request-id=req-8" {
		t.Errorf("denied: %v", no)
	}
	for name, c := range map[string]struct {
		headers []string
		status  int32
		body    string
	}{
		"no key":        {nil, 401, noSuchKey},
		"another way":   {[]string{"authorization", "Basic eDp5"}, 401, noSuchKey},
		"two keys":      {[]string{"authorization", "Bearer a", "x-api-key", "b"}, 401, noSuchKey},
		"two headers":   {[]string{"x-api-key", "a,b"}, 401, noSuchKey},
		"no UTF-8":      {[]string{"x-api-key", "caf\x1a"}, 401, noSuchKey},
		"too long":      {[]string{"x-api-key", strings.Repeat("k", 257)}, 401, noSuchKey},
		"suspended key": {[]string{"x-api-key", suspended}, 403, `{"success":false,"error":"forbidden","message":"This API key is suspended."}` + "\n"},
	} {
		resp := r.authorize(t, nil, c.headers...)
		if d := resp.GetDeniedResponse(); int32(d.GetStatus().GetCode()) != c.status || d.GetBody() != c.body || resp.GetStatus().GetCode() == 0 || !strings.Contains(headerLine(d.GetHeaders()), "x-request-id=") {
			t.Errorf("%s: %v", name, resp)
		}
		const challenge = `www-authenticate=Bearer realm="api" x-request-id=`
		if h := headerLine(resp.GetDeniedResponse().GetHeaders()); strings.Contains(h, challenge) != (c.status == 401) {
			t.Errorf("%s: the headers are %q", name, h)
		}
	}
}

func TestAuthzTakesTierAndCostFromEnvoyOnly(t *testing.T) {
	r := start(t, nil)
	got := r.authorize(t, map[string]string{"tier": "pro", "cost": "4"}, "authorization", "bearer a")
	if h := headerLine(got.GetOkResponse().GetResponseHeadersToAdd()); !strings.Contains(h, "x-ratelimit-limit=10 x-ratelimit-remaining=6") {
		t.Errorf("got %q", h)
	}
	_, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{ContextExtensions: map[string]string{"cost": "many"}}})
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "cost") {
		t.Errorf("a cost that is none: %v", err)
	}
}

func TestRunsHaveLeases(t *testing.T) {
	r := start(t, nil)
	run := map[string]string{"lease": "1", "ttl": "5s"}
	ask := func(key, id string) *authv3.CheckResponse {
		t.Helper()
		resp, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
			ContextExtensions: run,
			Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{
				Id: id, Headers: map[string]string{"x-api-key": key, "x-request-id": "same"},
			}},
		}})
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	first := ask("a", "1").GetOkResponse()
	lease := headerLine(first.GetHeaders())
	if !strings.HasPrefix(lease, "x-ratelimit-lease=") || !strings.Contains(headerLine(first.GetResponseHeadersToAdd()), "x-ratelimit-remaining=1 ") {
		t.Errorf("a run: %v", first)
	}
	if again := ask("a", "1").GetOkResponse(); headerLine(again.GetHeaders()) != lease {
		t.Errorf("Envoy asked again, and the run got another lease: %v", again)
	}
	second := ask("a", "2").GetDeniedResponse()
	if second.GetStatus().GetCode() != 429 || !strings.Contains(second.GetBody(), "concurrent runs") || !strings.Contains(headerLine(second.GetHeaders()), " retry-after=") {
		t.Errorf("a run beyond the tier's: %v", second)
	}
	r.wait(6 * time.Second)
	if third := ask("a", "3"); third.GetOkResponse() == nil {
		t.Errorf("after the lease's end: %v", third)
	}
	if none := ask("", "4").GetDeniedResponse(); none.GetStatus().GetCode() != 401 {
		t.Errorf("a run without a key: %v", none)
	}
	for name, value := range map[string]string{"lease": "yes", "ttl": "1h"} {
		_, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{ContextExtensions: map[string]string{name: value}}})
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// If the request id is not valid or contains the key, the node replaces it, for the client and for the API.
func TestTheAPIGetsTheIDThatTheClientGets(t *testing.T) {
	r := start(t, nil)
	for id, kept := range map[string]bool{"req-7": true, "not valid": false, "of-0123456789abcdef0123": false} {
		ok := r.authorize(t, nil, "x-api-key", "0123456789abcdef0123", "x-request-id", id).GetOkResponse()
		api, client := headerLine(ok.GetHeaders()), strings.TrimSuffix(headerLine(ok.GetResponseHeadersToAdd()), private)
		if kept != (api == "") || !strings.HasSuffix(client, api) || kept != strings.HasSuffix(client, "x-request-id="+id) {
			t.Errorf("%s: the API gets %q, the client %q", id, api, client)
		}
		r.wait(time.Minute)
	}
}

func TestAuthzReadsRawHeaders(t *testing.T) {
	r := start(t, nil)
	resp, err := r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{HeaderMap: &corev3.HeaderMap{
			Headers: []*corev3.HeaderValue{{Key: "X-Api-Key", RawValue: []byte("a")}},
		}}},
	}})
	if err != nil || resp.GetOkResponse() == nil {
		t.Errorf("got %v, %v", resp, err)
	}
	resp, err = r.authz.Check(t.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
		Request: &authv3.AttributeContext_Request{Http: &authv3.AttributeContext_HttpRequest{HeaderMap: &corev3.HeaderMap{
			Headers: []*corev3.HeaderValue{{Key: "X-Api-Key", RawValue: []byte("caf\xe9")}},
		}}},
	}})
	if err != nil || resp.GetDeniedResponse().GetStatus().GetCode() != 401 {
		t.Errorf("a key that is not UTF-8: %v, %v", resp, err)
	}
}

func TestTheCostOfARouteNamesMeters(t *testing.T) {
	p, err := policy.Parse([]byte("tiers: {std: {windows: [{limit: 5}], concurrent: 2, meters: {tokens: [{limit: 100}]}}}"))
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, func(c *server.Config) { c.Policy = p })
	const numbers = "x-ratelimit-limit=5 x-ratelimit-limit-tokens=100 x-ratelimit-remaining=3 x-ratelimit-remaining-tokens=40 " +
		"x-ratelimit-reset=1800000060 x-ratelimit-reset-tokens=1800000060 x-request-id=id"
	ofDenial := strings.NewReplacer("limit=5", "limit=100", "remaining=3", "remaining=40").Replace(numbers) // the meter's
	for key, lease := range map[string]string{"of a check": "0", "of a run": "1"} {
		route, headers := map[string]string{"cost": "2;tokens=60", "lease": lease}, []string{"x-api-key", strings.ReplaceAll(key, " ", "-"), "x-request-id", "id"}
		if got := headerLine(r.authorize(t, route, headers...).GetOkResponse().GetResponseHeadersToAdd()); got != numbers+private {
			t.Errorf("the headers %s: %s", key, got)
		}
		no := r.authorize(t, route, headers...).GetDeniedResponse()
		wait := map[string]string{"0": "60", "1": "(1[0-9]|20)"}[lease] // a run only reserves its tokens
		if no.GetStatus().GetCode() != 429 || !regexp.MustCompile("retry-after="+wait+" "+ofDenial+"$").MatchString(headerLine(no.GetHeaders())) {
			t.Errorf("the denial %s: %v", key, no)
		}
	}
}
