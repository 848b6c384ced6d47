package httplimit_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

// prompt returns a request whose prompt is estimated at this many tokens.
func prompt(tokens, maxTokens int) string {
	return fmt.Sprintf(`{"max_tokens":%d,"prompt":"%s"}`, maxTokens, strings.Repeat("1234", tokens))
}

func modelRequest(body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/v1/completions", strings.NewReader(body))
	r.Header.Set("Authorization", apiKey)
	return r
}

func modelConfig() httplimit.Config {
	cfg := config()
	cfg.Run, cfg.Usage = nil, func(*http.Request) string { return "tokens" }
	return cfg
}

func TestWhatUsageReserves(t *testing.T) {
	large := `{"max_tokens":1,"system":"1234","image":"` + strings.Repeat("a", 33<<20) + `"}`
	for _, c := range []struct {
		body, coding string
		maxAnswer    uint32
		want         uint32
	}{
		{body: prompt(10, 9999), want: 510},
		{body: prompt(10, 900), want: 510},
		{body: prompt(800, 10), want: 810},
		{body: `{"max_tokens":100,"prompt":["1234","1234"],"n":2}`, want: 402},
		{body: prompt(10, 9999), maxAnswer: 50, want: 60},
		{body: "compressed", coding: "gzip", want: 500},
		{body: large, want: 501},
	} {
		l, cfg, r := clienttest.New(t), modelConfig(), modelRequest(c.body)
		l.LimitMeter(apiKey, "tokens", 1000)
		l.Limit(apiKey, 10)
		cfg.MaxAnswerReservation = c.maxAnswer
		r.Header.Set("Content-Encoding", c.coding)
		w := serve(limited(t, l.Client(), cfg, func(_ http.ResponseWriter, r *http.Request) {
			if got, err := io.ReadAll(r.Body); err != nil || string(got) != c.body {
				t.Errorf("the handler got %d bytes of %d, %v", len(got), len(c.body), err)
			}
		}), r)
		wantLimit(t, w.Header(), "10", "9")
		if got := l.MeterUsed(apiKey, "tokens"); w.Code != http.StatusOK || got != c.want {
			t.Errorf("%.40s: status %d and %d tokens, want %d", c.body, w.Code, got, c.want)
		}
	}
}

func TestRequestsThatNeverReachAModel(t *testing.T) {
	l := clienttest.New(t)
	l.LimitMeter(apiKey, "tokens", 1000)
	h := limited(t, l.Client(), modelConfig(), nil)
	got := wantError(t, serve(h, modelRequest(prompt(1001, 9999))), 422, contract.ValidationError)
	if !strings.Contains(got, "1001 tokens") || !strings.Contains(got, "limit of 1000") {
		t.Error(got)
	}
	w := serve(h, modelRequest(`{"background":true}`))
	if got := wantError(t, w, 400, contract.InvalidRequest); !strings.Contains(got, "Background") || l.MeterUsed(apiKey, "tokens") != 0 {
		t.Error(got)
	}
}

func TestOneRequestAtATimeGetsTheRestOfAnAllowance(t *testing.T) {
	l := clienttest.New(t)
	l.LimitMeter(apiKey, "tokens", 1000)
	var h http.Handler
	h = limited(t, l.Client(), modelConfig(), func(_ http.ResponseWriter, r *http.Request) {
		w := serve(h, modelRequest(prompt(150, 32000)))
		if wait, _ := strconv.Atoi(w.Header().Get("Retry-After")); w.Code != http.StatusTooManyRequests || wait > 20 {
			t.Errorf("a concurrent request gets %d, %v", w.Code, w.Header())
		}
		httplimit.SetMeter(r.Context(), "tokens", 200)
	})
	for range 6 {
		serve(h, modelRequest(prompt(150, 32000)))
	}
	if got := l.MeterUsed(apiKey, "tokens"); got != 1000 {
		t.Errorf("%d tokens are counted", got)
	}
}

func TestAFurtherKeyWithItsOwnMetersReservesNoTokens(t *testing.T) {
	l, cfg := clienttest.New(t), modelConfig()
	for _, key := range []string{apiKey, "team", "route"} {
		l.LimitMeter(key, "tokens", 1000)
	}
	cfg.Also = func(*http.Request) []client.CheckRequest {
		return []client.CheckRequest{{Key: "team"}, {Key: "route", Meters: client.Meter("tokens", 3)}}
	}
	serve(limited(t, l.Client(), cfg, func(_ http.ResponseWriter, r *http.Request) {
		if got := l.MeterUsed("team", "tokens"); got != 510 {
			t.Errorf("the team has reserved %d", got)
		}
		httplimit.SetMeter(r.Context(), "tokens", 42)
	}), modelRequest(prompt(10, 9999)))
	if team, route := l.MeterUsed("team", "tokens"), l.MeterUsed("route", "tokens"); team != 42 || route != 3 {
		t.Errorf("the team has used %d, and the route %d", team, route)
	}
}

func TestTheHandlerSeesTheErrorOfAnUpload(t *testing.T) {
	l, r := clienttest.New(t), modelRequest("")
	r.Body, r.ContentLength = io.NopCloser(iotest.TimeoutReader(strings.NewReader(`{"prompt":`))), -1
	w := serve(limited(t, l.Client(), modelConfig(), func(w http.ResponseWriter, r *http.Request) {
		if got, err := io.ReadAll(r.Body); string(got) == `{"prompt":` && errors.Is(err, iotest.ErrTimeout) {
			w.WriteHeader(http.StatusRequestTimeout)
		}
	}), r)
	if w.Code != http.StatusRequestTimeout {
		t.Errorf("status %d", w.Code)
	}
}

func TestABodyThatHasEndedIsNotReadAgain(t *testing.T) {
	l, r := clienttest.New(t), modelRequest(prompt(1, 1))
	body := &closingBody{Reader: r.Body}
	r.Body = body
	serve(limited(t, l.Client(), modelConfig(), func(_ http.ResponseWriter, r *http.Request) {
		body.Close() // as net/http does when the response begins
		if got, err := io.ReadAll(r.Body); err != nil || string(got) != prompt(1, 1) {
			t.Errorf("%s, %v", got, err)
		}
	}), r)
}

type closingBody struct{ io.Reader }

func (b *closingBody) Close() error {
	b.Reader = iotest.ErrReader(http.ErrBodyReadAfterClose)
	return nil
}
