package modelapi_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/overten/sluice/internal/modelapi"
)

func TestEstimates(t *testing.T) {
	image := strings.Repeat("A", 100_000)
	for _, c := range []struct {
		path, body     string
		prompt, answer uint32
	}{
		{"completions", `{"model":"long-name","messages":[{"role":"user","content":"12345"}]}`, 2, 1000},
		{"completions", `{"prompt":"\u00e4\u20ac\ud83d\ude00\n\"\\","max_tokens":5,"max_completion_tokens":7,"n":3}`, 3, 21},
		{"completions", `{"prompt":[1,2,3],"max_tokens":-1,"n":null}`, 3, 1000},
		{"completions", `{"max_tokens":1e30,"n":1e30}`, 0, modelapi.MaxTokens},
		{"completions", `{"tools":[{"max_tokens":5,"description":"1234"}]}`, 1, 1000},
		{"completions", `{"messages":[{"content":[{"image_url":{"url":"` + image + `","detail":"low"}},{"file":{"file_data":"` + image + `"}}]}]}`, 2000, 1000},
		{"messages", `{"system":"1234","max_tokens":9,"messages":[{"content":[{"source":{"data":"` + image + `","media_type":"image/png"}}]}]}`, 1001, 9},
		{"responses", `{"input":[{"content":[{"image_url":"` + image + `"}]}],"max_output_tokens":8}`, 1000, 8},
		{"embeddings/", `{"input":["1234","5678"]}`, 2, 0},
		{"transcriptions", "sound", 1000, 1000},
		{"completions", `{"a":` + strings.Repeat(`{"":`, 100) + `"1234"` + strings.Repeat("}", 100) + `,"max_tokens":2}}]]`, 1, 2},
	} {
		if r := modelapi.ParseRequest("/v1/"+c.path, []byte(c.body)); r.Prompt != c.prompt || r.Answer != c.answer {
			t.Errorf("%.100s: %+v, want %d and %d", c.body, r, c.prompt, c.answer)
		}
	}
}

func TestAskForUsageChangesNothingElse(t *testing.T) {
	for body, want := range map[string]string{
		`{ }`:                              `{"stream_options":{"include_usage":true} }`,
		"{\"b\": 1.0e2 , \"a\":\"<\"\n}":   "{\"b\": 1.0e2 , \"a\":\"<\",\"stream_options\":{\"include_usage\":true}\n}",
		`{"stream_options": null ,"a":1}`:  `{"stream_options": {"include_usage":true} ,"a":1}`,
		`{"a":1,"stream_options":{"x":1}}`: `{"a":1,"stream_options":{"x":1,"include_usage":true}}`,
		`{"stream_options":{"include_usage": false, "x":1}}`: `{"stream_options":{"include_usage": true, "x":1}}`,
		`{"stream_options":7}`:                               "",
		`{"a":`:                                              "",
		`[]`:                                                 "",
	} {
		if got := askForUsage([]byte(body)); got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}

func read(body io.Reader, stream, remove bool) (*http.Response, *modelapi.Answer) {
	res := &http.Response{Header: http.Header{}, Body: io.NopCloser(body)}
	return res, modelapi.ReadAnswer(res, modelapi.Request{Prompt: 100, Stream: stream}, remove)
}

func TestUsageOfBodies(t *testing.T) {
	for body, want := range map[string]uint32{
		`{"usage":{"prompt_tokens":1,"completion_tokens":2,"total_tokens":9}}`:                                          9,
		`{"usage":{"prompt_tokens":5,"prompt_tokens_details":{"cached_tokens":4},"completion_tokens":2}}`:               7,
		`{"usage":{"input_tokens":1,"cache_creation_input_tokens":20,"cache_read_input_tokens":300,"output_tokens":4}}`: 325,
		`{"content":[{"input":{"usage":{"total_tokens":1}},"text":"\"usage\":{\"total_tokens\":1}"}],"usage":null}`:     0,
		`{"usage":{"total_tokens":12`: 0,
	} {
		res, a := read(iotest.OneByteReader(strings.NewReader(body)), false, false)
		io.Copy(io.Discard, res.Body)
		if got, source := a.Used(); got != want || (source == modelapi.Unknown) != (want == 0) || a.Complete() != (want > 0) {
			t.Errorf("%s: %d by %s, want %d", body, got, source, want)
		}
	}
}

func TestUsageOfStreams(t *testing.T) {
	const (
		text  = `data: {"choices":[{"delta":{"role":"assistant","content":"1234"}}],"usage":null}` + "\n\n"
		usage = "id: 1\ndata:{\"choices\":[],\ndata: \"usage\":{\"total_tokens\":42}}\n\n"
		done  = "data: [DONE]\n\n"
		start = "event: message_start\n" + `data: {"message":{"usage":{"input_tokens":10,"cache_read_input_tokens":5,"output_tokens":1}}}` + "\n\n" +
			`data: {"delta":{"type":"thinking_delta","thinking":"1234"}}` + "\n\n" + `data: {"delta":{"partial_json":"1234"}}` + "\n\n"
	)
	long := `data: {"choices":[{"text":"` + strings.Repeat("a", 80_000) + "\"}]}\n\n"
	for _, c := range []struct {
		stream   string
		tokens   uint32
		source   modelapi.Source
		complete bool
	}{
		{": ping\n\n" + `data: {"choices":[],"usage":null}` + "\n\n" + text + usage + done, 42, modelapi.Reported, true},
		{long + usage + text, 43, modelapi.Estimated, false},
		{`data: {"choices":[{"delta":{"content":"1"}}],"usage":{"total_tokens":8}}` + "\n\n" + done, 8, modelapi.Reported, true},
		{text + text + done, 102, modelapi.Estimated, true},
		{long + `data: {"choices":[{"delta":{"content":"1234"`, 20_101, modelapi.Estimated, false},
		{`data: {"choices":[{"delta":{"reasoning":"1234","reasoning_content":"1234","tool_calls":[{"id":"1","function":{"arguments":"1234"}}]}}]}`, 102, modelapi.Estimated, false},
		{start, 18, modelapi.Estimated, false},
		{start + `data: {"delta":{},"usage":{"input_tokens":null,"output_tokens":30}}` + "\n\n" + `data: {"type":"message_stop"}` + "\n\n", 45, modelapi.Reported, true},
		{`data: {"type":"response.output_text.delta","delta":"1234"}` + "\n\n" + `data: {"text":"1234"}` + "\n\n", 101, modelapi.Estimated, false},
		{`data: {"type":"response.incomplete","response":{"usage":{"total_tokens":7}}}` + "\n\n", 7, modelapi.Reported, true},
	} {
		for _, lineBreak := range []string{"\n", "\r\n", "\r"} {
			for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
				res, a := read(split(strings.NewReader(strings.ReplaceAll(c.stream, "\n", lineBreak))), true, !strings.HasPrefix(c.stream, start))
				passed, err := io.ReadAll(res.Body)
				if want := strings.ReplaceAll(strings.Replace(c.stream, usage, "", 1), "\n", lineBreak); err != nil || string(passed) != want {
					t.Errorf("passed %.200q, %v; want %.200q", passed, err, want)
				}
				if got, source := a.Used(); got != c.tokens || source != c.source || a.Complete() != c.complete {
					t.Errorf("%.200q: %d by %s, complete %t", c.stream, got, source, a.Complete())
				}
			}
		}
	}
}

func TestOnlyAShortUnfinishedEventIsHeld(t *testing.T) {
	for _, sent := range []string{": ping\n", "data: {}\r\n\r\n", "data: " + strings.Repeat("a", 100_000)} {
		res, _ := read(io.MultiReader(strings.NewReader(sent), strings.NewReader("more")), true, true)
		b := make([]byte, 2*len(sent))
		if n, _ := res.Body.Read(b); string(b[:n]) != sent {
			t.Errorf("%.20q: %d bytes passed", sent, n)
		}
	}
}

func TestErrorBodies(t *testing.T) {
	for api, want := range map[modelapi.API]string{
		modelapi.OpenAI:    `{"error":{"code":"rate_limit_exceeded","message":"Wait.","param":null,"type":"tokens"}}`,
		modelapi.Anthropic: `{"error":{"message":"Wait.","type":"rate_limit_error"},"type":"error"}`,
	} {
		if got := api.ErrorBody(429, "rate_limit_exceeded", "tokens", "Wait."); string(got) != want+"\n" || !modelapi.IsError(got) {
			t.Errorf("%s: %s", api, got)
		}
	}
}

func TestAUsageOfOneChoiceAmongSeveral(t *testing.T) {
	const (
		first, second = `{"index":0,"text":"12345678"}`, `{"index":1,"text":"123456789012"}`
		usage         = `],"usage":{"prompt_tokens":1,"completion_tokens":2,"total_tokens":3}`
		timings       = `,"timings":{}}`
	)
	for body, want := range map[string]uint32{
		`{"choices":[` + first + "," + second + usage + timings:                                            105,
		`{"choices":[` + first + "," + second + usage + "}":                                                3,
		`{"choices":[` + first + usage + timings:                                                           3,
		`data: {"choices":[` + second + "]}\n\n" + `data: {"choices":[` + first + usage + timings + "\n\n": 105,
	} {
		res, a := read(strings.NewReader(body), strings.HasPrefix(body, "data:"), false)
		io.Copy(io.Discard, res.Body)
		if got, _ := a.Used(); got != want {
			t.Errorf("%s: %d, want %d", body, got, want)
		}
	}
}
