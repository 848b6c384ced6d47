package modelapi_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/overten/sluice/client/admit/modelapi"
)

// askForUsage returns body after the edit of AskForUsage, or "" if there is none.
func askForUsage(body []byte) string {
	edit, ok := modelapi.AskForUsage(body)
	if !ok {
		return ""
	}
	var edited []byte
	for piece := make([]byte, 7); ; {
		n, err := edit.Read(piece, body, len(edited))
		if err != nil {
			return string(edited)
		}
		edited = append(edited, piece[:n]...)
	}
}

// decodeObject returns nil unless body is a JSON object.
func decodeObject(body []byte) (object map[string]any) {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber()
	if !json.Valid(body) || d.Decode(&object) != nil {
		return nil
	}
	return object
}

// The edited body must mean the same to encoding/json, apart from include_usage.
func FuzzAskForUsage(f *testing.F) {
	for _, body := range []string{
		``, ` {}`, `null`, `{"a":"}\"","b":[1,{"stream_options":1}] , "c":-1e3}`,
		`{"stream\u005foptions":{"include_usage":false,"include_usage":[]}}`,
		`{"stream_options":7,"stream_options":null}`, `{"stream_options":"{"}`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		want := decodeObject(body)
		switch options := want["stream_options"].(type) {
		case map[string]any:
			options["include_usage"] = true
		case nil:
			if want != nil {
				want["stream_options"] = map[string]any{"include_usage": true}
			}
		default:
			want = nil
		}
		if got := askForUsage(body); !reflect.DeepEqual(decodeObject([]byte(got)), want) || want == nil && got != "" {
			t.Errorf("%s became %s", body, got)
		}
	})
}

func TestManyValuesCauseNoAllocations(t *testing.T) {
	body := []byte(`{` + strings.Repeat(`"a":[{},{}],`, 10_000) + `"stream":true}`)
	allocations := testing.AllocsPerRun(1, func() {
		modelapi.ParseRequest("/v1/completions", body)
		modelapi.AskForUsage(body)
	})
	if allocations > 100 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestAskForUsageChangesNothingElse(t *testing.T) {
	for body, want := range map[string]string{
		`{ }`:                                                `{"stream_options":{"include_usage":true} }`,
		"{\"b\": 1.0e2 , \"a\":\"<\"\n}":                     "{\"b\": 1.0e2 , \"a\":\"<\",\"stream_options\":{\"include_usage\":true}\n}",
		`{"stream_options": null ,"a":1}`:                    `{"stream_options": {"include_usage":true} ,"a":1}`,
		`{"a":1,"stream_options":{"x":1}}`:                   `{"a":1,"stream_options":{"x":1,"include_usage":true}}`,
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
