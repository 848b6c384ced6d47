package modelapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestModelOf(t *testing.T) {
	const plain = `{"model":"a/b"}`
	for _, test := range []struct{ target, contentType, body, wantError string }{
		{body: plain},
		{body: ` { "messages" : [ {"model":"x"} ] , "n":1, "model" : "a\/\u0062" } `},
		{body: `{"model":"a/b","models":[ ],"fallbacks":null,"metadata":{"model":"x"},"extra_body":{"google":{}}}`},
		{body: `{"tools":[1,"x",{"model":"a/b"},{"function":{"parameters":{"model":{}}}}],"model":"a/b"}`},
		{body: plain, contentType: "Application/JSON; charset=UTF-8"},
		{body: plain, target: "/v1/messages?beta=true"},
		{body: plain, target: "/openai/deployments/a/b/chat/completions?api-version=1"},
		{body: plain, target: "/models/chat/completions"},

		{body: `{"model":"a/b","model":"a/b"}`, wantError: "more than once"},
		{body: `{"model":"a/b","MODEL":"x"}`, wantError: "more than once"},
		{body: `{"model":"a/b","mod\u0065l":"x"}`, wantError: "more than once"},
		{body: `{"model":"a/b","model\u0000x":"x"}`, wantError: "more than once"},
		{body: `{"model":"a/b","model\ud800":"x"}`, wantError: "more than once"},
		{body: `{"model":"a/b","mo_del":null}`, wantError: "more than once"},
		{body: `{"Model":"x","model":"a/b"}`, wantError: `"Model" is not spelled`},
		{body: `{}`, wantError: "names no model"},
		{body: `{"model":null}`, wantError: "names no model"},
		{body: `{"model":["a/b"]}`, wantError: "names no model"},
		{body: `{"model":""}`, wantError: "printable"},
		{body: `{"model":"a/b "}`, wantError: "printable"},
		{body: `{"model":"a/b\u0000"}`, wantError: "printable"},
		{body: "{\"model\":\"a/b\xff\"}", wantError: "printable"},
		{body: `{"model":"` + strings.Repeat("a", MaxModelName+1) + `"}`, wantError: "256 bytes"},
		{body: ``, wantError: "valid JSON"},
		{body: plain + `{"model":"x"}`, wantError: "valid JSON"},
		{body: `[` + plain + `]`, wantError: "valid JSON"},
		{body: "\ufeff" + plain, wantError: "valid JSON"},
		{body: `{"model":"a/b"/*,"model":"x"*/}`, wantError: "valid JSON"},
		{body: `{"model":"a/b","models":["x"]}`, wantError: `"models"`},
		{body: `{"model":"a/b","modelſ":["x"]}`, wantError: `"modelſ"`}, // Go folds this letter to s
		{body: `{"model":"a/b","context_window_fallbacks":[{"a/b":["x"]}]}`, wantError: `"context_window_fallbacks"`},
		{body: `{"model":"a/b","` + strings.Repeat("x", 999) + `fallbacks":1}`, wantError: `xx"…`},
		{body: `{"extra_body":{"model":"x"},"model":"a/b"}`, wantError: `"extra_body"`},
		{body: `{"model":"a/b","tools":[{"type":"advisor","model":"x"}]}`, wantError: `"tools"`},
		{body: plain, contentType: "application/x-www-form-urlencoded", wantError: "Content-Type"},
		{body: plain, contentType: "multipart/form-data; boundary=x", wantError: "Content-Type"},
		{body: plain, contentType: "application/json; charset=utf-7", wantError: "Content-Type"},
		{body: plain, contentType: "application/json\napplication/x-www-form-urlencoded", wantError: "Content-Type"},
		{body: plain, target: "/?a=1;%4dodel=x", wantError: `parameter "Model"`},
		{body: plain, target: "/?models[0]=x", wantError: `parameter "models[0]"`},
		{body: plain, target: "/?model%zz=x", wantError: "invalid escape"},
		{body: plain, target: "/engines/a/bc/completions", wantError: "path"},
	} {
		u, _ := url.Parse(cmp.Or(test.target, "/v1/chat/completions"))
		r := &http.Request{URL: u, Header: http.Header{}}
		if test.contentType != "" {
			r.Header["Content-Type"] = strings.Split(test.contentType, "\n")
		}
		switch model, e := ModelOf(r, []byte(test.body)); {
		case test.wantError == "" && (e != nil || model != "a/b"):
			t.Errorf("%+v: model %q, error %v", test, model, e)
		case test.wantError != "" && (e == nil || !strings.Contains(e.Message, test.wantError) || len(e.Message) > 250):
			t.Errorf("%+v: model %q, error %v", test, model, e)
		}
	}
}

// Whatever ModelOf accepts, a lenient and a strict parser both read the same model from it.
func FuzzModelOf(f *testing.F) {
	f.Add([]byte(`{"tools":[{"model":"a"},[],1],"extra_body":{"x":"\""},"model":"a","models":[]}`))
	f.Add([]byte(`{"model":"a","Model":"b"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		model, e := ModelOf(&http.Request{URL: &url.URL{}}, body)
		if e != nil {
			return
		}
		var lenient struct{ Model string }
		var strict map[string]json.RawMessage
		if json.Unmarshal(body, &lenient) != nil || json.Unmarshal(body, &strict) != nil || lenient.Model != model || unquote(strict["model"]) != model {
			t.Errorf("%s: model %q, but parsers read %q and %s", body, model, lenient.Model, strict["model"])
		}
	})
}
