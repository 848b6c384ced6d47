package gateway_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
)

// prompt returns a request whose prompt is estimated at this many tokens.
func prompt(tokens, maxTokens int) string {
	return fmt.Sprintf(`{"max_tokens":%d,"prompt":"%s"}`, maxTokens, strings.Repeat("1234", tokens))
}

func gzipped(text string) string {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	io.WriteString(z, text)
	z.Close()
	return b.String()
}

func unreachable(t *testing.T) http.HandlerFunc {
	t.Helper()
	return func(http.ResponseWriter, *http.Request) { t.Error("the request has reached the model") }
}

// eachPolicy runs f with the nodes' policy in the gateway, and with one that lacks their meters.
func eachPolicy(t *testing.T, f func(t *testing.T, config func(*config.Config))) {
	t.Helper()
	runInBubble(t, "the same policy", func(t *testing.T) { f(t, nil) })
	runInBubble(t, "another policy", func(t *testing.T) {
		other, err := policy.Parse([]byte("{tiers: {free: {windows: [{limit: 10}]}, anonymous: {windows: [{limit: 5}]}}, default_tier: free}"))
		if err != nil {
			t.Fatal(err)
		}
		f(t, func(c *config.Config) { c.Policy = other })
	})
}

func TestWhatIsReserved(t *testing.T) {
	eachPolicy(t, func(t *testing.T, config func(*config.Config)) {
		for request, want := range map[string]uint32{
			prompt(10, 9999):  510,
			prompt(10, 900):   510,
			prompt(800, 10):   810,
			prompt(800, 9999): 1000,
			`{"max_tokens":100,"prompt":["1234","1234","1234"]}`: 303,
			`{"max_tokens":1,"n_predict":400}`:                   400,
		} {
			r := modelRig(t, setup{upstream: replying(200, "{}"), config: config})
			if res := r.post(t, chatPath, unlisted, request); res.status != 200 {
				t.Fatalf("status %d, %s", res.status, res.body)
			}
			r.wantTokens(t, unlisted, "", want)
			if left := r.left(t, unlisted); left != 9 {
				t.Errorf("%d requests are left", left)
			}
		}
	})
}

func TestMaxAnswerReservationLetsMoreRequestsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent), config: func(c *config.Config) { c.Routes[0].MaxAnswerReservation = 50 }})
		r.open(t, free, prompt(10, 32000))
		r.open(t, free, `{"max_tokens":32000,"n":3}`)
		r.wantTokens(t, free, "", 60+150)
	})
}

func TestAPromptAboveTheLimitNeverPasses(t *testing.T) {
	eachPolicy(t, func(t *testing.T, config func(*config.Config)) {
		r := modelRig(t, setup{upstream: unreachable(t), config: config})
		got := r.post(t, chatPath, unlisted, prompt(1001, 9999)).wantAPIError(t, 422, "invalid_request_error")
		if !strings.Contains(got, "1001 tokens") || !strings.Contains(got, "limit of 1000") {
			t.Error(got)
		}
		r.post(t, chatPath, unlisted, gzipped(prompt(100_000, 1)), header{"Content-Encoding", "gzip"}).wantAPIError(t, 422, "invalid_request_error")
		r.wantTokens(t, unlisted, "", 0)
	})
	runInBubble(t, "the limit of the organization", func(t *testing.T) {
		r := modelRig(t, setup{upstream: unreachable(t)})
		if got := r.post(t, chatPath, member, prompt(201, 1)).wantAPIError(t, 422, "invalid_request_error"); !strings.Contains(got, "limit of 200") {
			t.Error(got)
		}
	})
	runInBubble(t, "while the gateway fails open", func(t *testing.T) {
		r := modelRig(t, setup{upstream: unreachable(t), limiter: func(c *client.Client) gateway.Limiter { return openLimiter{c} }})
		r.post(t, chatPath, free, prompt(1001, 1)).wantAPIError(t, 422, "invalid_request_error")
	})
}

func TestACustomerCanUseAllOfAnAllowance(t *testing.T) {
	eachPolicy(t, func(t *testing.T, config func(*config.Config)) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":200}}`), config: config})
		for i := range 5 {
			if res := r.post(t, chatPath, unlisted, prompt(150, 32000)); res.status != 200 {
				t.Fatalf("request %d: status %d, %s", i, res.status, res.body)
			}
		}
		r.post(t, chatPath, unlisted, prompt(150, 32000)).wantAPIError(t, 429, "tokens")
		r.wantTokens(t, unlisted, "", 1000)
		if left := r.left(t, unlisted); left != 5 {
			t.Errorf("%d requests are left", left)
		}
	})
}

// use counts tokens for a key, as a finished request does.
func (r *rig) use(t *testing.T, key string, tokens uint32) {
	t.Helper()
	if d, err := r.client.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0), Meters: client.Meter("tokens", tokens)}); err != nil || !d.Allowed {
		t.Fatal(d, err)
	}
}

func TestOnlyOneRequestGetsWhatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent)})
		r.use(t, free, 900)
		results := make(chan result, 8)
		for range cap(results) {
			go func() { results <- r.post(t, "/v1/completions", free, prompt(10, 32000)) }()
		}
		for range cap(results) - 1 {
			if res := <-results; res.status != 429 || res.number(t, "Retry-After") > 20 {
				t.Errorf("status %d, %v", res.status, res.header)
			}
		}
		r.wantTokens(t, free, "", 1000)
		if res := <-results; res.status != 200 {
			t.Errorf("status %d", res.status)
		}
	})
}

func TestTheWaitIsUntilThePromptFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, "{}")})
		r.use(t, free, 100)
		time.Sleep(50 * time.Minute)
		r.use(t, free, 900)
		wait := time.Duration(r.post(t, chatPath, free, prompt(10, 32000)).number(t, "Retry-After")) * time.Second
		time.Sleep(wait)
		if res := r.post(t, chatPath, free, prompt(10, 32000)); res.status != 200 || wait > 11*time.Minute {
			t.Errorf("status %d after %v", res.status, wait)
		}
	})
}

// A dyingLimiter fails open after its first decision.
type dyingLimiter struct {
	gateway.Limiter
	dead atomic.Bool
}

func (l *dyingLimiter) Acquire(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
	if l.dead.Swap(true) {
		return client.Grant{Granted: true}, nil
	}
	return l.Limiter.Acquire(ctx, req)
}

func TestADenialStandsIfTheSecondCallGetsNoDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for used, want := range map[uint32]int{995: 429, 990: 200} {
			r := modelRig(t, setup{upstream: replying(200, "{}"), limiter: func(c *client.Client) gateway.Limiter { return &dyingLimiter{Limiter: c} }})
			r.use(t, free, used)
			if res := r.post(t, chatPath, free, chat); res.status != want {
				t.Errorf("with %d tokens used: status %d, want %d", used, res.status, want)
			}
		}
	})
}

func TestAKeyAndItsOrganizationReserveByTheirOwnLimits(t *testing.T) {
	runInBubble(t, "the organization runs out", func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":150}}`)})
		for _, want := range []int{90, 0} {
			if left := r.post(t, chatPath, member, prompt(10, 9999)).number(t, "X-Ratelimit-Remaining-Tokens"); int(left) != want {
				t.Errorf("%d tokens remain, want %d", left, want)
			}
		}
		r.wantTokens(t, member, "", 300)
		r.wantTokens(t, "acme", policy.OrganizationTier, 300)
		if got := r.post(t, chatPath, member, chat).wantAPIError(t, 429, "tokens"); !strings.HasPrefix(got, "The organization of this API key has reached its limit of 200 tokens an hour: 300 used, 10 requested.") {
			t.Error(got)
		}
	})
	runInBubble(t, "the key runs out", func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent)})
		own := client.AcquireRequest{Key: member, Meters: client.Meter("tokens", 980), WithoutSlot: true, KeyOnly: true}
		if g, err := r.client.Acquire(t.Context(), own); err != nil || g.Lease.Release(t.Context()) != nil {
			t.Fatal(g, err)
		}
		r.open(t, member, chat)
		r.wantTokens(t, member, "", 1000)
		r.wantTokens(t, "acme", policy.OrganizationTier, 110)
	})
}

func TestARequestWhoseUsageComesLaterIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: unreachable(t)})
		const background = `{"input":"Write a book","background":true}`
		for _, res := range []result{
			r.post(t, "/v1/responses", free, background),
			r.post(t, "/v1/responses", free, gzipped(background), header{"Content-Encoding", "gzip"}),
			r.post(t, "/v1/batches", free, `{"input_file_id":"file-1"}`),
		} {
			if got := res.wantAPIError(t, 400, "invalid_request_error"); got != modelapi.DeferredMessage {
				t.Error(got)
			}
		}
		r.wantTokens(t, free, "", 0)
	})
}

func TestBodiesThatAreNoPlainJSONPassUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			body     string
			header   header
			reserved uint32
		}{
			{gzipped(chatStream), header{"Content-Encoding", "gzip"}, 110},
			{"--b\r\n\r\nsound\r\n--b--", header{"Content-Type", "multipart/form-data; boundary=b"}, 500},
			{`{"stream":true,"max_tokens":1,"prompt":"` + strings.Repeat("a", 33<<20) + `"}`, header{"Accept-Encoding", "gzip"}, 500},
		} {
			r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
				if got, _ := io.ReadAll(req.Body); string(got) != c.body || req.Header.Get("Accept-Encoding") != "identity" {
					t.Errorf("%v: the upstream got %d bytes of %d, and %v", c.header, len(got), len(c.body), req.Header)
				}
				replying(200, "{}")(w, req)
			}})
			r.post(t, chatPath, free, c.body, c.header)
			r.wantTokens(t, free, "", c.reserved)
		}
	})
}
