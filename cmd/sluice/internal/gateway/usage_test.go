package gateway_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/gateway"
	"github.com/overten/sluice/internal/modelapi"
	"github.com/overten/sluice/internal/racetest"
	"github.com/overten/sluice/limiter/policy"
)

const (
	chatPath = "/v1/chat/completions"
	// Both have a prompt of 10 tokens, and reserve 110.
	chat       = `{"model":"m","max_tokens":100,"messages":[{"role":"user","content":"0123456789012345678901234567890123456789"}]}`
	chatStream = `{"stream":true, "seed":12345678901234567890,"model":"m","max_tokens":100,"prompt":"0123456789012345678901234567890123456789"}`

	textEvent  = `data: {"choices":[{"delta":{"content":"12345678"}}],"usage":null}` + "\n\n" // 2 tokens
	usageEvent = `data: {"choices":[],"usage":{"total_tokens":42}}` + "\n\n"
	doneEvent  = "data: [DONE]\n\n"

	daily  = "sk_live_test_daily"
	member = "sk_live_test_member"
)

// modelRig returns a rig before a model server. Keys have 1,000 tokens an hour, so that nothing expires in a test.
func modelRig(t *testing.T, s setup) *rig {
	t.Helper()
	p, err := policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 10}], concurrent: 2, max_body: 64MiB, meters: {tokens: [{limit: 1000, per: 1h}], search: [{limit: 2}]}}
  small: {windows: [{limit: 1}], concurrent: 1, max_body: 1KiB}
  team: {windows: [{limit: 100}], concurrent: 9, meters: {tokens: [{limit: 200, per: 1h}]}}
  anonymous: {windows: [{limit: 5}]}
default_tier: free
organizations: {acme: {tier: team}}
keys:
  - {sha256: ` + policy.HashKey(pro) + `, tier: small}
  - {sha256: ` + policy.HashKey(suspended) + `, tier: free, status: suspended}
  - {sha256: ` + policy.HashKey(daily) + `, tier: free, meters: {tokens: [{limit: 100, per: 1d}]}}
  - {sha256: ` + policy.HashKey(member) + `, tier: free, organization: acme}
`))
	if err != nil {
		t.Fatal(err)
	}
	change := s.config
	s.node, s.config = p, func(c *gateway.Config) {
		c.Policy = p
		c.Routes = []gateway.Route{
			{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens", Run: true},
			{Pattern: "/v1/messages", API: modelapi.Anthropic, Usage: "tokens"},
			{Pattern: "/v1/models", API: modelapi.OpenAI},
			{Pattern: "/v1/", API: modelapi.OpenAI, Usage: "tokens"},
			{Pattern: "/search", Meters: map[string]uint32{"search": 1}, MetersOnly: true},
			{Pattern: "/own", PassErrors: true, KeepHost: true},
			{Pattern: "/public", Public: true},
		}
		if change != nil {
			change(c)
		}
	}
	return newRig(t, s)
}

// replying returns an upstream that answers with this body, as a stream if it is one.
func replying(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/json")
		if strings.Contains(body, "data:") {
			w.Header().Set("Content-Type", "text/event-stream")
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// stalling returns an upstream that sends these events, if any, and then nothing until its request is canceled.
func stalling(events string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if io.Copy(io.Discard, r.Body); events != "" {
			replying(200, events)(w, r)
			w.(http.Flusher).Flush()
		}
		<-r.Context().Done()
	}
}

func (r *rig) post(t *testing.T, path, key, body string, headers ...header) result {
	t.Helper()
	return r.request(t, "POST", path, key, strings.NewReader(body), headers...)
}

// open begins a stream of chat, and returns its body.
func (r *rig) open(t *testing.T, key, body string) io.ReadCloser {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), "POST", r.url+chatPath, strings.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+key)
	res, err := r.transport.RoundTrip(req)
	if err != nil || res.StatusCode != 200 {
		t.Fatal(res, err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res.Body
}

func (r *rig) wantTokens(t *testing.T, key, tier string, want uint32) {
	t.Helper()
	d, err := r.client.Check(t.Context(), client.CheckRequest{Key: key, Tier: tier, Cost: client.Cost(0), Meters: client.Meter("tokens", 0), Explain: true})
	if err != nil {
		t.Fatal(err)
	}
	if got := d.Meters["tokens"].Windows[0].Used; got != want {
		t.Errorf("%d tokens are counted, want %d", got, want)
	}
}

// wantAPIError requires an error in the form of an API, and returns its message.
func (r result) wantAPIError(t *testing.T, status int, kind string) string {
	t.Helper()
	var body struct {
		Error struct{ Type, Message string }
	}
	if err := json.Unmarshal(r.body, &body); err != nil || r.status != status || body.Error.Type != kind || body.Error.Message == "" {
		t.Fatalf("status %d, body %s; want %d %s", r.status, r.body, status, kind)
	}
	return body.Error.Message
}

func TestUsageIsSettled(t *testing.T) {
	for _, c := range []struct {
		name, path, request string
		status              int
		answer              string
		removed             string // of the answer
		tokens              uint32
		metric              string
	}{
		{"JSON", chatPath, chat, 200, `{"usage":{"total_tokens":42}}`, "", 42, `tokens_total{meter="tokens",source="usage"} 42`},
		{"a reservation", "/v1/messages", chat, 200, `{"usage":{"input_tokens":1,"cache_read_input_tokens":20,"output_tokens":300}}`, "", 321, ""},
		{"beyond the limit", chatPath, chat, 200, `{"usage":{"total_tokens":1050}}`, "", 1050, ""},
		{"JSON without usage", chatPath, chat, 200, `{}`, "", 110, `missing_usage_total{meter="tokens",source="reservation"} 1`},
		{"a stream", chatPath, chatStream, 200, textEvent + usageEvent + doneEvent, usageEvent, 42, ""},
		{"a client that asks for usage", chatPath, `{"stream":true,"stream_options":{"include_usage":true}}`, 200, textEvent + usageEvent + doneEvent, "", 42, ""},
		{"a stream without usage", chatPath, chatStream, 200, textEvent + textEvent + doneEvent, "", 14, `missing_usage_total{meter="tokens",source="estimate"} 1`},
		{"responses", "/v1/responses", chatStream, 200, `data: {"type":"response.completed","response":{"usage":{"total_tokens":7}}}` + "\n\n", "", 7, ""},
		{"the server's error", chatPath, chat, 400, `{"error":{"code":"context_length_exceeded"}}`, "", 0, ""},
	} {
		runInBubble(t, c.name, func(t *testing.T) {
			r := modelRig(t, setup{upstream: replying(c.status, c.answer)})
			res := r.post(t, c.path, free, c.request)
			if want := strings.Replace(c.answer, c.removed, "", 1); res.status != c.status || res.err != nil || string(res.body) != want {
				t.Errorf("status %d, %v, body %q; want %q", res.status, res.err, res.body, want)
			}
			r.wantTokens(t, free, "", c.tokens)
			if left := r.left(t, free); left != 9 {
				t.Errorf("%d requests are left", left)
			}
			page := httptest.NewRecorder()
			r.gateway.Metrics().Handler("").ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
			if !strings.Contains(page.Body.String(), "sluice_gateway_"+c.metric) {
				t.Errorf("the metrics lack %s", c.metric)
			}
			if warned := r.logs.count("the upstream's answer has no usage") > 0; warned != (c.name == "JSON without usage") {
				t.Errorf("warned: %t", warned)
			}
		})
	}
}

func TestTheReservationIsHalfOfTheSmallestWindowAtMost(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		withoutMeters := func(c *gateway.Config) { c.Policy = testPolicy(t, "") }
		for _, c := range []struct {
			key, request string
			config       func(*gateway.Config)
			want         uint32
		}{
			{free, `{"max_tokens":9999}`, nil, 500},
			{daily, chat, nil, 50},
			{member, chat, nil, 100},
			{unlisted, `{"max_tokens":9999}`, withoutMeters, 500},
			{unlisted, `{"max_tokens":900}`, withoutMeters, 500},
		} {
			r := modelRig(t, setup{upstream: replying(200, "{}"), config: c.config})
			if res := r.post(t, chatPath, c.key, c.request); res.status != 200 {
				t.Fatalf("status %d, %s", res.status, res.body)
			}
			r.wantTokens(t, c.key, "", c.want)
			if left := r.left(t, c.key); left != 9 {
				t.Errorf("%d requests are left", left)
			}
		}
	})
}

func TestUsageCountsForTheOrganization(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":150}}`)})
		if left := r.post(t, chatPath, member, chat).number(t, "X-Ratelimit-Remaining-Tokens"); left != 100 {
			t.Errorf("%d tokens remain", left)
		}
		r.wantTokens(t, member, "", 150)
		r.wantTokens(t, "acme", policy.OrganizationTier, 150)
		if got := r.post(t, chatPath, member, chat).wantAPIError(t, 429, "tokens"); !strings.HasPrefix(got, "Limit of 200 tokens an hour: 150 used, 100 requested.") {
			t.Error(got)
		}
	})
}

func TestBodiesThatAreNoPlainJSONPassUnchanged(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		var zipped bytes.Buffer
		z := gzip.NewWriter(&zipped)
		io.WriteString(z, chatStream)
		z.Close()
		for _, c := range []struct {
			body     string
			header   header
			reserved uint32
		}{
			{zipped.String(), header{"Content-Encoding", "gzip"}, 110},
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

func TestOnlyAPostHasAUsage(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":42}}`)})
		r.request(t, "GET", "/v1/responses/1", free, nil)
		r.wantTokens(t, free, "", 0)
	})
}

func TestStreamOptionsAreLeftOutOnceTheyWereRefused(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		var mu sync.Mutex
		var got []string
		r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
			body, _ := io.ReadAll(req.Body)
			mu.Lock()
			defer mu.Unlock()
			if got = append(got, string(body)); req.ContentLength != int64(len(body)) {
				t.Errorf("Content-Length is %d", req.ContentLength)
			}
			if req.URL.RawQuery == "wrong" || bytes.Contains(body, []byte("stream_options")) {
				replying(422, `{"error":{}}`)(w, req)
				return
			}
			replying(200, textEvent+doneEvent)(w, req)
		}})
		statuses := []int{r.post(t, chatPath+"?wrong", free, chatStream).status, r.post(t, chatPath, free, chatStream).status, r.post(t, chatPath, free, chatStream).status}
		asking := strings.TrimSuffix(chatStream, "}") + `,"stream_options":{"include_usage":true}}`
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(statuses, []int{422, 200, 200}) || !slices.Equal(got, []string{asking, chatStream, asking, chatStream, chatStream}) {
			t.Errorf("statuses %v, requests %q", statuses, got)
		}
		r.wantTokens(t, free, "", 24)
	})
}

func TestAStreamIsSettledBeforeItsLastEvent(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent + usageEvent + doneEvent)})
		if _, err := io.ReadFull(r.open(t, free, chatStream), make([]byte, len(textEvent+doneEvent))); err != nil {
			t.Fatal(err)
		}
		r.wantTokens(t, free, "", 42)
	})
}

func TestAClientThatLeavesPaysForWhatWasSeen(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent)})
		body := r.open(t, free, chatStream)
		if _, err := bufio.NewReader(body).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		body.Close()
		r.waitInUse(t, free, 0)
		r.wantTokens(t, free, "", 12)
	})
}

func TestAClientThatLeavesBeforeTheAnswerPaysForThePrompt(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		defer leave()
		r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) { leave(); stalling("")(w, req) }})
		req, _ := http.NewRequestWithContext(ctx, "POST", r.url+chatPath, strings.NewReader(chat))
		req.Header.Set("X-Api-Key", free)
		if res, err := r.transport.RoundTrip(req); err == nil {
			res.Body.Close()
			t.Fatal(res.Status)
		}
		r.waitInUse(t, free, 0)
		r.wantTokens(t, free, "", 10)
	})
}

func TestAServerThatDies(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		for sent, tokens := range map[string]uint32{"": 0, textEvent: 12} {
			r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
				if sent != "" {
					replying(200, sent)(w, req)
					w.(http.Flusher).Flush()
				}
				panic(http.ErrAbortHandler)
			}})
			if res := r.post(t, chatPath, free, chatStream); sent == "" {
				res.wantAPIError(t, 502, "server_error")
			} else if res.err == nil || string(res.body) != sent {
				t.Errorf("body %q, %v", res.body, res.err)
			}
			r.wantTokens(t, free, "", tokens)
		}
	})
}

func TestTheCeilingOfAModel(t *testing.T) {
	runInBubble(t, "no answer", func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling("")})
		start := time.Now()
		res := r.post(t, chatPath, free, chat)
		if res.wantAPIError(t, 504, "server_error"); res.header.Get("X-Should-Retry") != "false" {
			t.Error(res.header)
		}
		wantElapsed(t, start, syncCeiling)
		r.wantTokens(t, free, "", 10)
	})
	runInBubble(t, "a long stream that falls silent", func(t *testing.T) {
		const events = 5
		pause := syncCeiling - time.Nanosecond
		r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
			for range events {
				time.Sleep(pause)
				io.WriteString(w, textEvent)
				w.(http.Flusher).Flush()
			}
			stalling("")(w, req)
		}})
		start := time.Now()
		if res := r.post(t, chatPath, free, chatStream); res.err == nil || len(res.body) != events*len(textEvent) {
			t.Errorf("%d events, %v", len(res.body)/len(textEvent), res.err)
		}
		wantElapsed(t, start, events*pause+syncCeiling)
		r.waitInUse(t, free, 0)
		r.wantTokens(t, free, "", 10+2*events)
	})
}

func TestALimitIsExplained(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":990}}`)})
		r.post(t, chatPath, free, chat)
		for path, kind := range map[string]string{chatPath: "tokens", "/v1/messages": "rate_limit_error"} {
			res := r.post(t, path, free, chat)
			wait := time.Duration(res.number(t, "Retry-After")) * time.Second
			want := fmt.Sprintf("Limit of 1000 tokens an hour: 990 used, 110 requested. Please try again in %v.", wait)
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
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent)})
		r.open(t, free, `{"max_tokens":500}`)
		r.open(t, free, `{"max_tokens":500}`)
		res := r.post(t, "/v1/completions", free, chat)
		res.wantAPIError(t, 429, "tokens")
		if wait := res.number(t, "Retry-After"); wait < 10 || wait > 20 || res.header.Get("X-Should-Retry") != "" {
			t.Error(res.header)
		}
	})
}

func TestOwnRefusalsHaveTheFormOfTheAPI(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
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

// An openLimiter lets runs pass without a decision.
type openLimiter struct{ gateway.Limiter }

func (openLimiter) Acquire(context.Context, client.AcquireRequest) (client.Grant, error) {
	return client.Grant{Granted: true}, nil
}

func TestAModelAnswersWithoutADecision(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{
			upstream: replying(200, textEvent+usageEvent+doneEvent),
			limiter:  func(c *client.Client) gateway.Limiter { return openLimiter{c} },
		})
		if res := r.post(t, chatPath, free, chatStream); string(res.body) != textEvent+doneEvent {
			t.Errorf("status %d, %q", res.status, res.body)
		}
	})
}

func TestHeadersOfTheAPIs(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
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

// Without a decision the headers about tokens are the last that are known, in the form of the API.
func TestTokensInAnOutage(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		r := modelRig(t, setup{})
		r.post(t, chatPath, free, chat)
		_ = r.client.Close()
		res := r.post(t, chatPath, free, chat)
		reset, err := time.ParseDuration(res.header.Get("X-Ratelimit-Reset-Tokens"))
		if res.status != 503 || res.number(t, "X-Ratelimit-Remaining-Tokens") != 890 || res.number(t, "X-Ratelimit-Remaining-Requests") != 9 ||
			err != nil || reset.Round(time.Hour) != time.Hour {
			t.Errorf("status %d, %v", res.status, res.header)
		}
	})
}
