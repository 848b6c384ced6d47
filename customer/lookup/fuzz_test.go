package lookup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

// Whatever an entry has in it, it is rejected or gives an answer that a node can decide by.
func FuzzEntry(f *testing.F) {
	p := decodingPolicy(f, "")
	f.Add(`{"tier": "pro", "name": "A\u0000", "organization": {"id": 1, "limits": "=5/1m;2;tokens=9/1h"}}`)
	f.Add(`{"tier": "pro", "quota": {"requests": 1.5e5, "tokens": null}, "organization": {"id": 1, "tier": "pro", "quota": {"requests": "7"}}}`)
	f.Add(`{"status": "revoked", "tier": "` + strings.Repeat("x", 70_000) + `"}`)
	f.Add(`{"tier": "pro", "limits": [], "renews_on": 0, "organization": {"id": 0, "name": false}}`)
	f.Add(`{"status": 3, "renews_on": 40, "organization": {"id": 1, "tier": "gold"}}`)
	last := decodeEntry(`{"tier": "pro", "organization": {"id": 1, "tier": "pro"}}`, Hash{}, p).record
	f.Fuzz(func(t *testing.T, entry string) {
		o := decodeEntry(parseJSON([]byte(entry)), Hash{}, p)
		r, err := o.after(&last, p), o.invalid
		if !r.exists() {
			return
		}
		a, resolveErr := r.resolve(p)
		lacksTier := a.Tier == nil || a.Organization.Name != "" && a.Organization.Tier == nil
		if err != nil && o.record.exists() && a.Status == policy.Active || resolveErr != nil || a.Status == policy.Active && lacksTier || a.Name != policy.CleanName(a.Name) ||
			strings.ContainsFunc(a.Name+a.Organization.Name+a.Organization.DisplayName, isControl) || len(r.packed) > math.MaxUint16 {
			t.Errorf("%+v, %v, %v", a, err, resolveErr)
		}
	})
}

// A value has the same members and text as encoding/json finds in it.
func FuzzValue(f *testing.F) {
	for _, seed := range []string{
		``, `{`, `{"a":1}}`, ` { } `, "[\n]", `[[]]`, `-0.10e+7`, `"\ud83d\ude00\ud83d\/"`, "\"\xff\"",
		`{"a":1,"a":2,"\u0061":true,"":null}`, `{"a\\":"\\","b":"\"}","c":["]",{"}":"{"}],"d":{"e":{}}}`,
		"{ \"a\"\t:\r\n9007199254740993 , \"b\" : [ ] }",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var want json.RawMessage
		_ = json.Unmarshal(text, &want)
		v := parseJSON(text)
		if string(v) != string(want) {
			t.Fatalf("got %q, want %q", v, want)
		}
		compareWithUnmarshal(t, v, 8)
	})
}

func compareWithUnmarshal(t *testing.T, v value, depth int) {
	var text string
	var isEmptyCollection bool
	switch decoded := unmarshal([]byte(v)).(type) {
	case string:
		text = decoded
	case json.Number:
		text = decoded.String()
	case []any:
		isEmptyCollection = len(decoded) == 0
	case map[string]any:
		isEmptyCollection = len(decoded) == 0
	}
	var want map[string]json.RawMessage
	_ = json.Unmarshal([]byte(v), &want)
	members := maps.Collect(v.members())
	if v.text() != text || v.isEmptyCollection() != isEmptyCollection ||
		!maps.EqualFunc(members, want, func(a value, b json.RawMessage) bool { return string(a) == string(b) }) {
		t.Fatalf("%q has the text %q and the members %q", v, v.text(), members)
	}
	for _, member := range members {
		if depth > 0 {
			compareWithUnmarshal(t, member, depth-1)
		}
	}
}

// unmarshal decodes valid JSON, and keeps numbers as they are written.
func unmarshal(text []byte) (decoded any) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&decoded)
	return decoded
}

// A page means the same after encoding/json has rewritten it, with other escapes, order and spacing.
func FuzzPage(f *testing.F) {
	p := decodingPolicy(f, "")
	f.Add(`{"tier":"pro","name":"A & \u00fc\/","organization":{"id":7,"limits":"=5\/1m"}}`, `9007199254740993`)
	f.Add(`{"status":"active","st\u0061tus":"revoked","organization":[ ]}`, `"a\"b"`)
	f.Add(`null`, `null, "keys": []`)
	f.Fuzz(func(t *testing.T, entry, cursor string) {
		body := fmt.Appendf(nil, `{"keys":{"%x":%s},"cursor":%s}`, Hash{}, entry, cursor)
		got, err := decodePage(body, p)
		if !json.Valid(body) {
			if err == nil {
				t.Fatal("invalid JSON was accepted")
			}
			return
		}
		rewritten, _ := json.MarshalIndent(unmarshal(body), "", " ")
		want, wantErr := decodePage(rewritten, p)
		if got, want := fmt.Sprint(got.cursor, err, describeOutcomes(got.keys)), fmt.Sprint(want.cursor, wantErr, describeOutcomes(want.keys)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func describeOutcomes(outcomes map[Hash]outcome) map[Hash]string {
	texts := make(map[Hash]string)
	for hash, o := range outcomes {
		texts[hash] = fmt.Sprint(o.record, o.invalid)
	}
	return texts
}
