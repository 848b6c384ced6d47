package httplimit_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
)

const textEvent = `data: {"choices":[{"delta":{"content":"12345678"}}]}` + "\n\n" // 2 tokens

func TestTheExampleSettlesAUsage(t *testing.T) {
	for _, c := range []struct {
		status       int
		kind, answer string
		tokens       uint32
	}{
		{200, "application/json", `{"usage":{"total_tokens":42}}`, 42},
		{200, "application/json", `{}`, 2000},
		{200, "text/event-stream", textEvent + `data: {"choices":[],"usage":{"total_tokens":42}}` + "\n\n", 42},
		{200, "text/event-stream", textEvent, 2002},
		{400, "application/json", `{"error":{}}`, 0},
	} {
		model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", c.kind)
			w.WriteHeader(c.status)
			io.WriteString(w, c.answer)
		}))
		t.Cleanup(model.Close)
		l := clienttest.New(t)
		l.LimitMeter(apiKey, "tokens", 10_000)
		address, _ := url.Parse(model.URL)
		h, err := limitModel(l.Client(), address)
		if err != nil {
			t.Fatal(err)
		}
		r := request(http.MethodPost)
		r.Header.Set("Authorization", "Bearer "+apiKey)
		if w := serve(h, r); w.Code != c.status || w.Body.String() != c.answer || l.MeterUsed(apiKey, "tokens") != c.tokens {
			t.Errorf("%s: answered %d %s, and counted %d", c.answer, w.Code, w.Body, l.MeterUsed(apiKey, "tokens"))
		}
	}
}

func TestAStreamThatIsLeftCountsThePromptAndWhatWasRead(t *testing.T) {
	for events, want := range []uint32{3, 5, 7} {
		l := clienttest.New(t)
		l.LimitMeter(apiKey, "tokens", 1000)
		serve(limited(t, l.Client(), taking(apiKey, client.Meter("tokens", 500)), func(_ http.ResponseWriter, r *http.Request) {
			sent, _ := http.NewRequestWithContext(r.Context(), http.MethodPost, "/v1/completions", strings.NewReader(`{"stream":true,"prompt":"123456789012"}`))
			res := &http.Response{StatusCode: http.StatusOK, Request: sent, Body: io.NopCloser(strings.NewReader(strings.Repeat(textEvent, 9)))}
			httplimit.SettleUsage(r.Context(), "tokens", res)
			io.CopyN(io.Discard, res.Body, int64(events*len(textEvent)))
		}), request(http.MethodPost))
		if got := l.MeterUsed(apiKey, "tokens"); got != want {
			t.Errorf("after %d events %d tokens are counted, want %d", events, got, want)
		}
	}
}
