package gateway_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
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
  small: {windows: [{limit: 1}], concurrent: 1, max_body: 1KiB, meters: {search: unlimited, tokens: unlimited}}
  team: {windows: [{limit: 100}], concurrent: 9, meters: {tokens: [{limit: 200, per: 1h}], search: unlimited}}
  anonymous: {windows: [{limit: 5}], concurrent: none, meters: {search: unlimited, tokens: unlimited}}
default_tier: free
organizations: {acme: {tier: team}}
keys:
  - {sha256: ` + policy.HashKey(free) + `, tier: free}
  - {sha256: ` + policy.HashKey(pro) + `, tier: small}
  - {sha256: ` + policy.HashKey(suspended) + `, tier: free, status: suspended}
  - {sha256: ` + policy.HashKey(daily) + `, tier: free, meters: {tokens: [{limit: 100, per: 1d}]}}
  - {sha256: ` + policy.HashKey(member) + `, tier: free, organization: acme}
`))
	if err != nil {
		t.Fatal(err)
	}
	change := s.config
	s.node, s.config = p, func(c *config.Config) {
		c.Policy = p
		c.Routes = []route.Rule{
			{Pattern: "POST " + chatPath, API: modelapi.OpenAI, Usage: "tokens", Run: true},
			{Pattern: "/v1/messages", API: modelapi.Anthropic, Usage: "tokens"},
			{Pattern: "/v1/models", API: modelapi.OpenAI},
			{Pattern: "/v1/", API: modelapi.OpenAI, Usage: "tokens"},
			{Pattern: "/search", Meters: map[string]uint32{"search": 1}, MetersOnly: true},
			{Pattern: "/own", Errors: route.PassErrors, Host: route.KeepHost},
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

// open begins a stream of chat, and returns its body. Closing the body hangs up at once.
func (r *rig) open(t *testing.T, key, body string) io.ReadCloser {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), "POST", r.url+chatPath, strings.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+key)
	req.Close = true // otherwise the transport goes on reading for a moment, in order to reuse the connection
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
