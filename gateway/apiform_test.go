package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
)

func TestALimitIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":995}}`)})
		r.post(t, chatPath, free, chat)
		for path, kind := range map[string]string{chatPath: "tokens", "/v1/messages": "rate_limit_error"} {
			res := r.post(t, path, free, chat)
			wait := time.Duration(res.number(t, "Retry-After")) * time.Second
			want := fmt.Sprintf("Limit of 1000 tokens an hour: 995 used, 10 requested. Please try again in %v.", wait)
			if got := res.wantAPIError(t, 429, kind); got != want || wait < 50*time.Minute || res.header.Get("X-Should-Retry") != "false" {
				t.Errorf("%s, %v", got, res.header)
			}
		}
		reset := r.post(t, chatPath, free, chat).header.Get("X-Ratelimit-Reset-Requests")
		if got, err := time.ParseDuration(reset); err != nil || got > time.Minute {
			t.Errorf("requests, which count for a minute, are reset in %q", reset)
		}
		r.request(t, "GET", "/v1/models", pro, nil)
		res := r.request(t, "GET", "/v1/models", pro, nil)
		if got := res.wantAPIError(t, 429, "requests"); !strings.HasPrefix(got, "Limit of 1 requests a minute: 1 used, 1 requested.") || res.header.Get("X-Should-Retry") != "" {
			t.Errorf("%s, %v", got, res.header)
		}
	})
}

func TestReservationsOfOthersMakeAShortWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent)})
		r.open(t, free, `{"max_tokens":500}`)
		r.open(t, free, `{"max_tokens":500}`)
		res := r.post(t, "/v1/completions", free, chat)
		if got := res.wantAPIError(t, 429, "tokens"); !strings.Contains(got, "0 used, 1000 reserved by requests in progress, 110 requested") {
			t.Error(got)
		}
		if wait := res.number(t, "Retry-After"); wait < 10 || wait > 20 || res.header.Get("X-Should-Retry") != "" {
			t.Error(res.header)
		}
	})
}

func TestOwnRefusalsHaveTheFormOfTheAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(500, "Traceback")})
		r.post(t, "/v1/messages", "", chat).wantAPIError(t, 401, "authentication_error")
		r.post(t, "/v1/messages", suspended, chat).wantAPIError(t, 403, "permission_error")
		r.request(t, "POST", "/v1/messages", pro, io.MultiReader(strings.NewReader(strings.Repeat(" ", 2000)))).wantAPIError(t, 413, "request_too_large")
		r.post(t, "/v1/messages", free, chat).wantAPIError(t, 500, "api_error")
		r.held(t, free)
		r.held(t, free)
		r.post(t, chatPath, free, chat).wantAPIError(t, 429, "requests")
		r.wantTokens(t, free, "", 0)

		r = modelRig(t, setup{limiter: func(c *client.Client) gateway.Limiter { return &failingLimiter{Limiter: c, err: client.ErrUndecided} }})
		res := r.request(t, "GET", "/v1/models", free, nil)
		if got := res.wantAPIError(t, 503, "server_error"); res.number(t, "Retry-After") > 10 || strings.Contains(got, "minute") {
			t.Error(got, res.header)
		}
	})
}

func TestHeadersOfTheAPIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
			for _, name := range []string{"X-Ratelimit-Limit-Tokens", "X-Ratelimit-Limit-Images", "Anthropic-Ratelimit-Input-Tokens-Limit", "Retry-After"} {
				w.Header().Set(name, "7")
			}
			replying(429, `{"error":{}}`)(w, req)
		}})
		res := r.post(t, chatPath, free, chat)
		for name, want := range map[string]string{
			"X-Ratelimit-Limit-Tokens": "1000", "X-Ratelimit-Remaining-Tokens": "890", "X-Ratelimit-Limit-Requests": "10", "X-Ratelimit-Remaining-Requests": "9",
			"X-Ratelimit-Limit-Images": "", "Anthropic-Ratelimit-Input-Tokens-Limit": "", "Retry-After": "7",
		} {
			if got := strings.Join(res.header.Values(name), ","); got != want {
				t.Errorf("%s is %q, want %q", name, got, want)
			}
		}
		for name, want := range map[string]time.Duration{"X-Ratelimit-Reset-Requests": time.Minute, "X-Ratelimit-Reset-Tokens": time.Hour} {
			if got, err := time.ParseDuration(res.header.Get(name)); err != nil || got.Round(want) != want {
				t.Errorf("%s is %v, %v", name, got, err)
			}
		}
		if got := r.post(t, "/v1/messages", free, chat).number(t, "Anthropic-Ratelimit-Tokens-Remaining"); got != 890 {
			t.Errorf("%d tokens remain", got)
		}
	})
}

func TestNoTokensAreShownInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{})
		r.post(t, chatPath, free, chat)
		_ = r.client.Close()
		res := r.post(t, chatPath, free, chat)
		if res.wantUncounted(t); res.status != 503 {
			t.Errorf("status %d, %v", res.status, res.header)
		}
	})
}

func TestAnUpstreamThatEndsInV1GetsAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for at, want := range map[string]int{"http://model.example/v1/": 1, "http://model.example/openai": 0} {
			if got := modelRig(t, setup{at: at}).logs.count("the upstream will get paths that start with /v1/v1"); got != want {
				t.Errorf("%s: %d warnings", at, got)
			}
		}
	})
}
