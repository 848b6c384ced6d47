package gateway_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
)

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
		{"all-zero usage", chatPath, chat, 200, `{"usage":{"prompt_tokens":0,"total_tokens":0}}`, "", 110, `missing_usage_total{meter="tokens",source="reservation"} 1`},
		{"an error in a stream", chatPath, chatStream, 200, `data: {"error":{"code":500}}` + "\n\n" + doneEvent, "", 0, ""},
		{"an error with status 200", chatPath, chat, 200, `{"error":{"code":500}}`, "", 0, ""},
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
			if warned := r.logs.count("the upstream's response did not report token usage") > 0; warned != strings.Contains(c.metric, "reservation") {
				t.Errorf("warned: %t", warned)
			}
		})
	}
}

func TestOnlyAPostHasAUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, `{"usage":{"total_tokens":42}}`)})
		r.request(t, "GET", "/v1/responses/1", free, nil)
		r.wantTokens(t, free, "", 0)
	})
}

func TestAStreamIsSettledBeforeItsLastEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(textEvent + usageEvent + doneEvent)})
		if _, err := io.ReadFull(r.open(t, free, chatStream), make([]byte, len(textEvent+doneEvent))); err != nil {
			t.Fatal(err)
		}
		r.wantTokens(t, free, "", 42)
	})
}

func TestLaterModelCallsOfAStreamCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const message = `data: {"type":"message_start","message":{"usage":{"input_tokens":30}}}` + "\n\n" +
			`data: {"type":"message_delta","usage":{"output_tokens":12}}` + "\n\n" + `data: {"type":"message_stop"}` + "\n\n"
		r := modelRig(t, setup{upstream: func(w http.ResponseWriter, req *http.Request) {
			replying(200, message)(w, req)
			w.(http.Flusher).Flush()
			time.Sleep(time.Second)
			io.WriteString(w, message)
			w.(http.Flusher).Flush()
		}})
		if _, err := io.ReadFull(r.open(t, free, `{"stream":true,"stream_options":{"include_usage":true}}`), make([]byte, 2*len(message))); err != nil {
			t.Fatal(err)
		}
		r.wantTokens(t, free, "", 84) // before the client has seen the end of the body
	})
}

func TestAClientThatLeavesPaysForWhatWasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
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
	synctest.Test(t, func(t *testing.T) {
		for sent, tokens := range map[string]uint32{"": 0, "data: {}\n\n": 0, textEvent: 12} {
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
		r.wantTokens(t, free, "", 0)
	})
	runInBubble(t, "a stream without output", func(t *testing.T) {
		r := modelRig(t, setup{upstream: stalling(": ping\n\ndata: {}\n\n")})
		r.post(t, chatPath, free, chatStream)
		r.waitInUse(t, free, 0)
		r.wantTokens(t, free, "", 0)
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

// An openLimiter lets runs pass without a decision.
type openLimiter struct{ gateway.Limiter }

func (openLimiter) Acquire(context.Context, client.AcquireRequest) (client.Grant, error) {
	return client.Grant{Granted: true}, nil
}

func TestAModelAnswersWithoutADecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{
			upstream: replying(200, textEvent+usageEvent+doneEvent),
			limiter:  func(c *client.Client) gateway.Limiter { return openLimiter{c} },
		})
		if res := r.post(t, chatPath, free, chatStream); string(res.body) != textEvent+doneEvent {
			t.Errorf("status %d, %q", res.status, res.body)
		}
	})
}
