package modelapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

const (
	textEvent   = `data: {"id":"1","choices":[{"delta":{"content":"1234"}}],"usage":null}` + "\n\n"
	finishEvent = `data: {"id":"1","choices":[{"delta":{},"finish_reason":"stop"}]}` + "\n\n"
	usageEvent  = "id: 1\ndata:{\"id\":\"1\",\"model\":\"m\",\"choices\":[],\"other\":null,\ndata: \"usage\":{\"total_tokens\":42}}\n\n"
	timedUsage  = `data: {"id":"1","choices":[],"usage":{"total_tokens":42},"timings":{"n":1}}` + "\n\n"
	timedFinish = `data: {"id":"1","choices":[{"delta":{},"finish_reason":"stop"}],"timings":{"n":1}}` + "\n\n"
	doneEvent   = "data: [DONE]\n\n"
	stopEvent   = `data: {"type":"message_stop"}` + "\n\n"
)

func TestTheClientGetsTheStreamWithoutTheUsageThatItDidNotAskFor(t *testing.T) {
	const (
		filterResults = `data: {"choices":[],"usage":null,"prompt_filter_results":[]}` + "\n\n"
		failure       = `data: {"error":{"message":"Dead"},"usage":{"total_tokens":42}}` + "\n\n"
		withUsage     = `data: {"choices":[{"delta":{},"finish_reason":"stop"}],"usage":{"total_tokens":8}}` + "\n\n"
	)
	long := `data: {"choices":[{"finish_reason":"stop","text":"` + strings.Repeat("a", 80_000) + "\"}]}\n\n"
	for sent, want := range map[string]string{
		": ping\n\n" + filterResults + textEvent + finishEvent + usageEvent + doneEvent: ": ping\n\n" + filterResults + textEvent + finishEvent + doneEvent,
		textEvent + finishEvent + timedUsage + doneEvent:                                textEvent + timedFinish + doneEvent,
		finishEvent + timedUsage + textEvent + finishEvent + timedUsage:                 timedFinish + textEvent + timedFinish,
		finishEvent + finishEvent + ": ping\n" + usageEvent:                             finishEvent + finishEvent + ": ping\n",
		long + usageEvent + textEvent:                                                   long + textEvent,
		finishEvent + strings.Replace(usageEvent, "[]", `[{"delta":{}}]`, 1):            finishEvent,
		textEvent + finishEvent:                                                         textEvent + finishEvent,
		finishEvent + failure:                                                           finishEvent + failure,
		withUsage + `data: {"cut`:                                                       withUsage + `data: {"cut`,
	} {
		synctest.Test(t, func(t *testing.T) {
			for _, lineBreak := range []string{"\n", "\r\n", "\r"} {
				for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
					res, _ := readAnswer(split(strings.NewReader(strings.ReplaceAll(sent, "\n", lineBreak))), Request{}, true, true)
					got, err := io.ReadAll(res.Body)
					if want := strings.ReplaceAll(want, "\n", lineBreak); err != nil || string(got) != want {
						t.Errorf("got %.300q, %v; want %.300q", got, err, want)
					}
				}
			}
		})
	}
}

func TestOnlyAShortUnfinishedEventIsHeld(t *testing.T) {
	for _, sent := range []string{": ping\n", "data: {}\r\n\r\n", textEvent, "data: " + strings.Repeat("a", 100_000)} {
		res, _ := readAnswer(io.MultiReader(strings.NewReader(sent), strings.NewReader("more")), Request{}, true, true)
		b := make([]byte, 2*len(sent))
		if n, _ := res.Body.Read(b); string(b[:n]) != sent {
			t.Errorf("%.20q: %d bytes passed", sent, n)
		}
	}
}

// slowServer sends the parts a minute apart, and ends the body together with the last.
func slowServer(parts ...string) io.Reader {
	r, w := io.Pipe()
	go func() {
		defer w.Close()
		for i, part := range parts {
			if i > 0 {
				time.Sleep(time.Minute)
			}
			io.WriteString(w, part)
		}
	}()
	return r
}

func TestALateUsageDoesNotDelayTheFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		res, _ := readAnswer(slowServer(finishEvent, timedUsage), Request{}, true, true)
		start, first := time.Now(), make([]byte, len(finishEvent))
		if io.ReadFull(res.Body, first); string(first) != finishEvent || time.Since(start) != lookaheadWait {
			t.Errorf("got %q after %v", first, time.Since(start))
		}
		const want = `data: {"choices":[{"index":0,"delta":{},"text":"","finish_reason":null}],"id":"1","timings":{"n":1}}` + "\n\n"
		if rest, _ := io.ReadAll(res.Body); string(rest) != want {
			t.Errorf("then got %q", rest)
		}
	})
}

func TestWhenAnAnswerIsComplete(t *testing.T) {
	for _, c := range []struct {
		parts []string
		want  bool // after the first part
		waits time.Duration
	}{
		{[]string{textEvent + usageEvent, doneEvent}, false, 0},
		{[]string{textEvent + doneEvent}, true, 0},
		{[]string{textEvent + doneEvent, ""}, true, lookaheadWait},
		{[]string{strings.Replace(finishEvent, "stop", "tool_calls", 1) + doneEvent, textEvent}, false, lookaheadWait},
		{[]string{textEvent + doneEvent + textEvent, ""}, false, 0},
		{[]string{stopEvent}, true, 0},
		{[]string{stopEvent, textEvent}, false, lookaheadWait},
		{[]string{`{"usage":{"total_tokens":1}}`, "\n"}, true, 0},
		{[]string{`[{"usage":{"total_tokens":1}}`, "]"}, false, 0},
		{[]string{`{"usage":{"total_tokens":0}}`, "\n"}, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			res, a := readAnswer(slowServer(c.parts...), Request{}, strings.HasPrefix(c.parts[0], "data:"), false)
			start := time.Now()
			io.ReadFull(res.Body, make([]byte, len(c.parts[0])))
			if got := a.Complete(); got != c.want || time.Since(start) != c.waits {
				t.Errorf("%q: %t after %v", c.parts, got, time.Since(start))
			}
			if rest, err := io.ReadAll(res.Body); err != nil || string(rest) != strings.Join(c.parts[1:], "") {
				t.Errorf("%q: the rest is %q, %v", c.parts, rest, err)
			}
		})
	}
}

func TestOnlyTheServersFailureIsFree(t *testing.T) {
	left, leave := context.WithCancel(t.Context())
	leave()
	late, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	for _, c := range []struct {
		ctx          context.Context
		kind, body   string
		tokens       uint32
		wantedSource Source
	}{
		{t.Context(), "text/event-stream", "", 0, Reported},
		{left, "text/event-stream", "", 100, Estimated},
		{t.Context(), "application/json", `{"choices":[`, 0, Reported},
		{t.Context(), "application/json", `{"choices":[{"text":"1234"}`, 0, Unknown},
		{left, "application/json", `{"choices":[`, 0, Unknown},
		{left, "application/json", "\n\n", 100, Estimated},
		{late, "application/json", "\n\n", 0, Reported},
		{late, "text/event-stream", "", 0, Reported},
	} {
		res := &http.Response{
			Header:  http.Header{"Content-Type": {c.kind}},
			Body:    io.NopCloser(io.MultiReader(strings.NewReader(c.body), iotest.ErrReader(io.ErrUnexpectedEOF))),
			Request: httptest.NewRequestWithContext(c.ctx, http.MethodPost, "/", nil),
		}
		a := ReadAnswer(res, Request{Prompt: 100}, false)
		io.Copy(io.Discard, res.Body)
		if got, source := a.Used(); got != c.tokens || source != c.wantedSource {
			t.Errorf("%s %q, context %v: %d by %s", c.kind, c.body, c.ctx.Err(), got, source)
		}
	}
}
