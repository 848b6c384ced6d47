package gateway_test

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

const pricedConfig = `
policy: policy.yaml
anonymous: {tier: free}
cors: {origins: ["https://app.example"]}
models:
  "*-mini": {input: 3, output: 3}
  small-*: {input: 0.1, output: 0.4}
  small-*-pro: {input: 2, output: 2}
  small-x: {input: 1, output: 1}
  large: {input: 10, cached_input: 1, cache_write: 12.5, output: 40, tiers: [pro]}
  gift: {input: 0, output: 0}
routes:
  - {pattern: POST /v1/chat/completions, api: openai, run: true, usage: credits, plain_usage: tokens}
  - {pattern: /v1/messages, api: anthropic, usage: credits}
  - {pattern: /capped, api: openai, usage: credits, max_answer_reservation: 10}
  - {pattern: /search, meters: {search: 1}, cost: 0}
  - {pattern: /}
  - {pattern: /costly, cost: 5, cost_header: X-Cost}
  - {pattern: GET /v1/usage, show: usage}
  - {pattern: /health, public: true, unlimited: true}
`

func pricedPolicy() string {
	return `
tiers:
  free: {windows: [{limit: 100, per: 1h}], concurrent: 9, meters: {credits: [{limit: 100, per: 1h}], tokens: [{limit: 1000, per: 1h}], search: unlimited}}
  pro: {windows: [{limit: 100, per: 1h}], concurrent: 9, meters: {credits: [{limit: 10000, per: 1h}], tokens: [{limit: 1000, per: 1h}], search: unlimited}}
  team: {windows: [{limit: 200, per: 1h}], concurrent: 9, meters: {credits: [{limit: 6000, per: 1h}], search: [{limit: 2, per: 1h}], tokens: unlimited}}
default_tier: free
require_known_keys: true
organizations: {acme: {tier: team}}
keys:
  - {sha256: ` + policy.HashKey(free) + `, tier: free}
  - {sha256: ` + policy.HashKey(revoked) + `, tier: free, status: revoked}
  - {sha256: ` + policy.HashKey(pro) + `, tier: pro, name: "Pro \"Ltd\""}
  - {sha256: ` + policy.HashKey(member) + `, tier: pro, organization: acme}
`
}

// pricedRig returns a rig with pricedConfig and pricedPolicy, which s.config may change.
func pricedRig(t *testing.T, s setup) *rig {
	t.Helper()
	cfg, err := loadConfig(t, pricedConfig, pricedPolicy())
	if err != nil {
		t.Fatal(err)
	}
	if s.config != nil {
		s.config(&cfg)
	}
	s.config = func(c *config.Config) { *c = cfg }
	return newRig(t, s)
}

// chatWith returns a request with a prompt of 10 tokens and an answer of up to 100.
func chatWith(model string) string { return strings.Replace(chat, `"m"`, `"`+model+`"`, 1) }

// used returns what the node has counted in a meter of a key, or in its requests.
func (r *rig) used(t *testing.T, key, tier, meter string) uint32 {
	t.Helper()
	req := client.CheckRequest{Key: key, Tier: tier, Cost: client.Cost(0), Explain: true}
	if meter != "requests" {
		req.Meters = client.Meter(meter, 0)
	}
	d, err := r.client.Check(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	if meter != "requests" {
		d.Windows = d.Meters[meter].Windows
	}
	if len(d.Windows) == 0 {
		return 0
	}
	return d.Windows[0].Used
}

func (r *rig) wantUnits(t *testing.T, key string, credits, tokens uint32) {
	t.Helper()
	if c, n := r.used(t, key, "", "credits"), r.used(t, key, "", "tokens"); c != credits || n != tokens {
		t.Errorf("%d credits and %d tokens are counted, want %d and %d", c, n, credits, tokens)
	}
}

const cachedUsage = `{"usage":{"prompt_tokens":30,"completion_tokens":5,"total_tokens":35,"prompt_tokens_details":{"cached_tokens":20}}}`

func TestPricesWeightTheSettlement(t *testing.T) {
	for name, test := range map[string]struct {
		model, answer   string
		status          int
		credits, tokens uint32
	}{
		"cached tokens":           {"large", cachedUsage, 200, 10*10 + 20 + 5*40, 35},
		"cache writes":            {"large", `{"usage":{"input_tokens":1,"cache_creation_input_tokens":3,"output_tokens":1}}`, 200, 88, 5},
		"cached as input":         {"small-1", cachedUsage, 200, 3 + 2, 35},
		"exact name":              {"small-x", cachedUsage, 200, 35, 35},
		"longest pattern":         {"small-1-pro", cachedUsage, 200, 70, 35},
		"longer of two patterns":  {"small-mini", cachedUsage, 200, 5, 35},
		"free":                    {"gift", cachedUsage, 200, 0, 35},
		"estimated":               {"large", textEvent + doneEvent, 200, 10*10 + 2*40, 12},
		"no usage":                {"large", `{}`, 200, 10*10 + 100*40, 110},
		"an error":                {"large", `{"error":{}}`, 500, 0, 0},
		"beyond the largest cost": {"large", `{"usage":{"prompt_tokens":1,"completion_tokens":107374183}}`, 200, modelapi.MaxTokens, 107374184},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := pricedRig(t, setup{upstream: replying(test.status, test.answer)})
			if res := r.post(t, chatPath, pro, chatWith(test.model)); res.status != test.status {
				t.Fatalf("status %d, body %s", res.status, res.body)
			}
			r.wantUnits(t, pro, test.credits, test.tokens)
		})
	}
}

func TestPricesWeightTheReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: stalling("")})
		begin := func(path, key string) (leave func()) {
			ctx, cancel := context.WithCancel(t.Context())
			req, _ := http.NewRequestWithContext(ctx, "POST", r.url+path, strings.NewReader(chatWith("large")))
			req.Header.Set("Authorization", "Bearer "+key)
			go func() { _, _ = r.transport.RoundTrip(req) }() //nolint:bodyclose // there is no response
			synctest.Wait()
			return func() { cancel(); synctest.Wait() }
		}
		leave := begin(chatPath, member)
		r.wantUnits(t, member, 100+4000, 110)
		if got := r.used(t, "acme", policy.OrganizationTier, "credits"); got != 100+3000 {
			t.Errorf("the organization has reserved %d, want the prompt and half of its limit", got)
		}
		leave()
		r.wantUnits(t, member, 100, 10)

		leave = begin("/capped", pro)
		r.wantUnits(t, pro, 100+10*40, 0)
		leave()
	})
}

func TestPricesWeightAnAbortedStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := `data: {"type":"message_start","message":{"usage":{"input_tokens":3,"cache_read_input_tokens":500,"output_tokens":1}}}` + "\n\n"
		r := pricedRig(t, setup{upstream: stalling(start + textEvent)})
		body := r.open(t, pro, chatWith("large"))
		synctest.Wait()
		body.Close()
		synctest.Wait()
		r.wantUnits(t, pro, 3*10+500+(1+2)*40, 506)
	})
}

func TestWeightedLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: replying(200, `{"usage":{"prompt_tokens":10,"completion_tokens":10}}`)})
		long := `{"model":"a-mini","prompt":"` + strings.Repeat("x", 4*34) + `"}`
		if text := r.post(t, chatPath, free, long).wantAPIError(t, 422, "invalid_request_error"); !strings.Contains(text, "34 tokens, which count as 102") {
			t.Error(text)
		}
		res := r.post(t, chatPath, free, chatWith("a-mini"))
		if tokens, credits := res.number(t, "X-Ratelimit-Remaining-Tokens"), res.number(t, "X-Ratelimit-Remaining-Credits"); tokens != 890 || credits != 20 {
			t.Errorf("the headers show %d tokens and %d credits", tokens, credits)
		}
		if res := r.post(t, chatPath, free, chatWith("a-mini")); res.status != 200 {
			t.Fatalf("status %d, but the prompt fits into the 40 credits that are left", res.status)
		}
		if text := r.post(t, chatPath, free, chatWith("a-mini")).wantAPIError(t, 429, "tokens"); !strings.Contains(text, "100 credits an hour: 120 used") || !strings.Contains(text, "weighted") {
			t.Error(text)
		}
		for _, path := range []string{chatPath, "/v1/messages"} {
			if res := r.post(t, path, free, chatWith("gift")); res.status != 200 {
				t.Errorf("%s: a free model gets %d", path, res.status)
			}
		}
		r.wantUnits(t, free, 120, 60)
	})
}

func TestThePlainMeterLimitsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: replying(200, `{"usage":{"prompt_tokens":10,"completion_tokens":940}}`)})
		long := `{"model":"small-1","prompt":"` + strings.Repeat("x", 4*1001) + `"}`
		if text := r.post(t, chatPath, pro, long).wantAPIError(t, 422, "invalid_request_error"); !strings.Contains(text, "tokens limit of 1000") {
			t.Error(text)
		}
		r.post(t, chatPath, pro, chatWith("small-x"))
		r.post(t, chatPath, pro, chatWith("small-x")) // reserves the 50 that are left
		if text := r.post(t, chatPath, pro, chatWith("small-1")).wantAPIError(t, 429, "tokens"); strings.Contains(text, "weighted") {
			t.Error(text)
		}
		r.wantUnits(t, pro, 1900, 1900)
	})
}

func TestNoUnpricedModelReachesTheUpstream(t *testing.T) {
	shorttest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		r := pricedRig(t, setup{upstream: func(http.ResponseWriter, *http.Request) { calls.Add(1) }})
		gzip := header{"Content-Encoding", "gzip"}
		zipped := func(s string) string { return string(compressed([]byte(s), "gzip")) }
		for _, test := range []struct {
			method, body string
			header       []header
			status       int
			text         string
		}{
			{"", chatWith("other"), nil, 404, `"other" is not available. Please use one of these: *-mini, small-*, small-*-pro, small-x, gift.`},
			{"", chatWith("small-X"), nil, 404, "not available"},
			{"", chatWith("small-1,large"), nil, 404, "not available"},
			{"", chatWith("small-1/../large"), nil, 404, "not available"},
			{"", chatWith(`<b>\"` + strings.Repeat("é", 99)), nil, 404, `"<b>\"` + strings.Repeat("é", 60) + `"…`},
			{"", chatWith(pro), nil, 404, `"sk_live_…"`},
			{"", chatWith("large"), nil, 403, `may not use the model "large"`},
			{"", zipped(chatWith("large")), []header{gzip}, 403, "may not use"},
			{"", `{"model":"gift","Model":"large"}`, nil, 400, "more than once"},
			{"", chatWith("gift"), []header{gzip}, 400, "decompressed"},
			{"", zipped(chatWith("gift") + strings.Repeat(" ", 1<<20)), []header{gzip}, 400, "decompressed"},
			{"", chatWith("gift") + strings.Repeat(" ", modelapi.MaxRequest), nil, 413, "32 MiB"},
			{"PUT", chatWith("large"), nil, 400, "POST"},
			{"GET", "", []header{{"Upgrade", "websocket"}, {"Connection", "Upgrade"}}, 400, "POST"},
		} {
			kind := map[int]string{400: "invalid_request_error", 403: "permission_error", 404: "not_found_error", 413: "request_too_large"}[test.status]
			res := r.request(t, cmp.Or(test.method, "POST"), "/v1/messages", free, strings.NewReader(test.body), test.header...)
			if text := res.wantAPIError(t, test.status, kind); !strings.Contains(text, test.text) {
				t.Errorf("the message is %s, want %s", text, test.text)
			}
		}
		r.wantUnits(t, free, 0, 0)
		r.request(t, "GET", "/v1/messages", free, nil)
		if n := calls.Load(); n != 1 {
			t.Errorf("the upstream got %d requests, want only the plain GET", n)
		}
	})
}

func TestModelsAreCheckedWhileLimitingIsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: replying(200, cachedUsage), config: func(c *config.Config) { c.LimitingOff = true }})
		r.post(t, chatPath, free, chatWith("large")).wantAPIError(t, 403, "invalid_request_error")
		if res := r.post(t, chatPath, pro, chatWith("large")); res.status != 200 {
			t.Errorf("status %d", res.status)
		}
		r.wantUnits(t, pro, 0, 0)
	})
}

func TestModelTiersOfLookedUpKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{config: func(c *config.Config) {
			c.Models = []config.Model{{Name: "m", Price: modelapi.PlainPrice(), Tiers: []string{"pro"}}}
		}}, "ttl: 30s", "")
		for entry, want := range map[string]int{`{"tier": "pro"}`: 200, `{"tier": "free"}`: 403, `{"limits": "=60/1m"}`: 403} {
			key := "sk_live_" + policy.HashKey(entry)
			r.app.Set(key, entry)
			if res := r.post(t, chatPath, key, chat); res.status != want {
				t.Errorf("%s: status %d, want %d", entry, res.status, want)
			}
		}
	})
}

func TestPricesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{upstream: replying(200, cachedUsage), node: mustParse(t, pricedPolicy())})
		f.write(t, "policy.yaml", pricedPolicy())
		for i, input := range []string{"1", "2"} {
			f.write(t, "gateway.yaml", strings.Replace(pricedConfig, "small-x: {input: 1,", "small-x: {input: "+input+",", 1))
			f.hangUp()
			f.wantChanges(t, i+1)
			f.post(t, chatPath, pro, chatWith("small-x"))
		}
		f.wantUnits(t, pro, 35+65, 70)
	})
}

func mustParse(t *testing.T, text string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}
