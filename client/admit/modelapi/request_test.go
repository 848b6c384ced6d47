package modelapi

import (
	"strings"
	"testing"
)

// The shared cases can't express these bodies, because other languages get them parsed.
func TestBodiesThatParsersReadDifferently(t *testing.T) {
	deep := `{"input":` + strings.Repeat(`{"":`, 100) + `"1234"` + strings.Repeat("}", 100) + `,"max_tokens":2}}]]`
	for body, want := range map[string]Need{
		`{"prompt":"\u00e4\u20ac\ud83d\ude00\n\"\\"}`:          {3, 1000},
		`{"max_tokens":9,"max_tokens":1,"n":2,"n":1}`:          {0, 18},
		`{"m\u0061x_tokens":9,"\n":5,"n\u00e4":5}`:             {0, 9},
		`{"max_tokens":0.` + strings.Repeat("0", 70) + `1e79}`: {0, MaxTokens},
		"\ufeff " + `{"prompt":"1234"}`:                        {1, 1000},
		"{\x00\"\x00p\x00":                                     {0, 2000},
		"sound":                                                {0, 2000},
		deep:                                                   {1, 2},
	} {
		if got := ParseRequest("/v1/completions", []byte(body)).Need(0); got != want {
			t.Errorf("%.60q: %+v, want %+v", body, got, want)
		}
	}
}

func TestWhichRequestsLackUsage(t *testing.T) {
	const asks = `"stream_options":{"include_usage":true}`
	for body, want := range map[string]bool{
		`{"stream":true}`:              true,
		`{"stream":1}`:                 true,
		`{"stream":false}`:             false,
		`{"stream":true,` + asks + `}`: false,
		`{"stream":true,` + asks + `,"stream_options":null}`: true,
		`{"stream":true,"metadata":{` + asks + `}}`:          true,
	} {
		if got := ParseRequest("/v1/chat/completions", []byte(body)).LacksUsage; got != want {
			t.Errorf("%s: %t", body, got)
		}
	}
	if ParseRequest("/v1/responses", []byte(`{"stream":true}`)).LacksUsage {
		t.Error("the Responses API always has usage")
	}
}

func TestThePartOfAPromptThatWasReadMustFit(t *testing.T) {
	const start = `{"system":"12345678","prompt":"`
	for length, want := range map[int]uint32{4000: 1002, MaxRequest: 2} {
		need := ParsePartialRequest("/v1/completions", []byte(start+strings.Repeat("x", length))).Need(10)
		if need.Prompt != want || need.Answers < 50_000 {
			t.Errorf("%d bytes of text: %+v", length, need)
		}
	}
}
