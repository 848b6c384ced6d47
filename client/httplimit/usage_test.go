package httplimit_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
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
		{200, "application/json", `{}`, 510},
		{200, "application/json", `{"usage":{"total_tokens":0}}`, 510},
		{200, "text/event-stream", `data: {"error":{}}` + "\n\n", 0},
		{200, "text/event-stream", textEvent + `data: {"choices":[],"usage":{"total_tokens":42}}` + "\n\n", 42},
		{200, "text/event-stream", textEvent, 12},
		{400, "application/json", `{"error":{}}`, 0},
	} {
		model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); string(body) != prompt(10, 500) || r.Header["Authorization"] != nil || r.Header["Openai-Organization"] != nil {
				t.Errorf("the model got %s with %v", body, r.Header)
			}
			w.Header().Set("Openai-Organization", "of the operator")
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
		r := modelRequest(prompt(10, 500))
		r.Header.Set("Authorization", "Bearer "+apiKey)
		r.Header.Set("Openai-Organization", "of the customer")
		if w := serve(h, r); w.Code != c.status || w.Body.String() != c.answer || w.Header()["Openai-Organization"] != nil || l.MeterUsed(apiKey, "tokens") != c.tokens {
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

// callModel passes a model's response through SettleUsage, and reads it.
func callModel(r *http.Request, status int, body string) {
	res := &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
	if strings.HasPrefix(body, "data:") {
		res.Header.Set("Content-Type", "text/event-stream")
	}
	httplimit.SettleUsage(r.Context(), "tokens", res)
	io.Copy(io.Discard, res.Body)
}

func TestWhatARequestToAModelCounts(t *testing.T) {
	const large, small = `{"usage":{"total_tokens":5000}}`, `data: {"choices":[],"usage":{"total_tokens":7}}` + "\n\n"
	for name, c := range map[string]struct {
		handler func(w http.ResponseWriter, r *http.Request, leave func())
		tokens  uint32
	}{
		"two calls": {func(_ http.ResponseWriter, r *http.Request, _ func()) {
			callModel(r, 200, large)
			callModel(r, 200, small)
		}, 5007},
		"concurrent calls": {func(_ http.ResponseWriter, r *http.Request, _ func()) {
			var calls sync.WaitGroup
			for range 10 {
				calls.Go(func() { callModel(r, 200, textEvent+small) })
			}
			calls.Wait()
		}, 70},
		"the second call fails": {func(w http.ResponseWriter, r *http.Request, _ func()) {
			callModel(r, 200, large)
			callModel(r, 500, "{}")
			w.WriteHeader(http.StatusBadGateway)
		}, 5000},
		"the second call has no usage": {func(_ http.ResponseWriter, r *http.Request, _ func()) {
			callModel(r, 200, large)
			callModel(r, 200, "{}")
		}, 5010},
		"no call has usage": {func(_ http.ResponseWriter, r *http.Request, _ func()) {
			callModel(r, 200, "{}")
			callModel(r, 200, "{}")
		}, 510},
		"one response passed twice": {func(_ http.ResponseWriter, r *http.Request, _ func()) {
			res := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(large))}
			httplimit.SettleUsage(r.Context(), "tokens", res)
			httplimit.SettleUsage(r.Context(), "tokens", res)
			io.Copy(io.Discard, res.Body)
		}, 5000},
		"SetMeter has the last word": {func(_ http.ResponseWriter, r *http.Request, _ func()) {
			callModel(r, 200, large)
			httplimit.SetMeter(r.Context(), "tokens", 9)
		}, 9},
		"no report": {func(http.ResponseWriter, *http.Request, func()) {}, 510},
		"an error":  {func(w http.ResponseWriter, _ *http.Request, _ func()) { w.WriteHeader(http.StatusBadGateway) }, 0},
		"a panic":   {func(http.ResponseWriter, *http.Request, func()) { panic("a bug") }, 0},
		"the client leaves": {func(w http.ResponseWriter, _ *http.Request, leave func()) {
			leave()
			w.WriteHeader(http.StatusBadGateway)
		}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			l := clienttest.New(t)
			l.LimitMeter(apiKey, "tokens", 10_000)
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			h := limited(t, l.Client(), modelConfig(), func(w http.ResponseWriter, r *http.Request) { c.handler(w, r, leave) })
			func() {
				defer func() { _ = recover() }()
				serve(h, modelRequest(prompt(10, 500)).WithContext(ctx))
			}()
			if got := l.MeterUsed(apiKey, "tokens"); got != c.tokens {
				t.Errorf("%d tokens are counted, want %d", got, c.tokens)
			}
		})
	}
}
