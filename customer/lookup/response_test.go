package lookup

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

func decodingPolicy(t testing.TB, moreTiers string) *policy.Policy {
	p, err := policy.Parse([]byte("call_limits: {}\ntiers:\n  pro: {windows: [{limit: 60}, {limit: 1000, per: calendar_month}],\n" +
		"    meters: {images: unlimited, tokens: unlimited}}\n" + moreTiers))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestDecodePage(t *testing.T) {
	p, longest := decodingPolicy(t, ""), strings.Repeat("c", maxCursor)
	for body, want := range map[string]string{
		`{"keys": {}, "cursor": "a\/b"}`:             "a/b",
		`{"keys": null, "cursor": 9007199254740993}`: "9007199254740993",
		`{"keys": [], "cursor": 1.50e3}`:             "1.50e3",
		`{"cursor": 0}`:                              "0",
		`{"cursor": "` + longest + `"}`:              longest,
		"\ufeff" + `{"cursor": "7", "Cursor": "8"}`:  "7",
		`{"cursor": null}`:                           "",
		`{"cursor": ""}`:                             "",
		`{"cursor": false}`:                          "",
		`{"keys": {}}`:                               "",
	} {
		if got, err := decodePage([]byte(body), p); err != nil || got.cursor != want || len(got.keys) > 0 {
			t.Errorf("%.60s: got %v, %v, want the cursor %.60q", body, got, err, want)
		}
	}
	for body, want := range map[string]string{
		`{}`:                             "must be a JSON object",
		`[]`:                             "must be a JSON object",
		`{"error": "secret"}`:            "must be a JSON object",
		`{"cursor": "secret"`:            "must be a JSON object",
		`{"cursor": ["secret"]}`:         "must be a string or a number",
		`{"cursor": "c` + longest + `"}`: "has 4097 bytes",
		`{"cursor": 1, "keys": false}`:   "must be an object",
		`{"cursor": 1, "keys": {"secret": null}}`: "64 hex digits",
	} {
		if _, err := decodePage([]byte(body), p); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.60s: got %v, want %q", body, err, want)
		}
	}
}

func TestAPageHasAnOutcomeForEachEntry(t *testing.T) {
	entries := []string{`null`, `false`, `{}`, `[]`, `{"tier": "pro"}`}
	body := []byte(`{"cursor": 1, "keys": {"no hash": null`)
	for i, entry := range entries {
		body = fmt.Appendf(body, `, "%x": %s`, Hash{byte(i)}, entry)
	}
	got, err := decodePage(append(body, "}}"...), decodingPolicy(t, ""))
	if err != nil || len(got.keys) != len(entries) {
		t.Fatal(got, err)
	}
	for i, want := range []string{"deleted", "deleted", "invalid", "invalid", "found"} {
		o := got.keys[Hash{byte(i)}]
		if is := map[string]bool{"deleted": o.invalid == nil && !o.record.exists(), "invalid": o.invalid != nil, "found": o.record.exists()}; !is[want] {
			t.Errorf("%s: got %v, want %s", entries[i], o, want)
		}
	}
}

func TestZeroIsARealNameIfThePolicyHasIt(t *testing.T) {
	for _, c := range []struct{ policy, organization, want string }{
		{"", `{"id": 0, "tier": 0}`, ""},
		{"  '0': {windows: [{limit: 1}], meters: {images: none, tokens: none}}", `{"id": 0, "tier": 0}`, "0"},
		{"  '0': {windows: [{limit: 1}], meters: {images: none, tokens: none}}", `{"id": "", "tier": 0}`, ""},
		{"organizations: {'0': {tier: pro}}", `{"id": 0, "tier": ""}`, "0"},
	} {
		o := decodeEntry(value(`{"tier": "pro", "organization": `+c.organization+`}`), Hash{}, decodingPolicy(t, c.policy))
		r, err := o.record, o.invalid
		if got := r.text(organizationText); err != nil || got != c.want {
			t.Errorf("%s with %q: got the organization %q, %v, want %q", c.organization, c.policy, got, err, c.want)
		}
	}
}

// fullResponse returns a response with MaxBatch keys, as deploy/lookup/app.py writes it.
func fullResponse() []byte {
	body := []byte(`{"keys":{`)
	for i := range MaxBatch {
		body = fmt.Appendf(body, `"%x":{"tier":"pro","name":"Customer %d production","status":"active","renews_on":"17",`+
			`"organization":{"id":"org_%[2]d","tier":"pro","name":"Customer %[2]d","status":"active","renews_on":"17"}},`,
			sha256.Sum256([]byte(strconv.Itoa(i))), i)
	}
	return append(bytes.TrimSuffix(body, []byte(",")), "}}"...)
}

func TestDecodingAllocatesLittlePerKey(t *testing.T) {
	p, body := decodingPolicy(t, ""), fullResponse()
	if perKey := testing.AllocsPerRun(1, func() { _ = decodeKeys(body, p, map[Hash]outcome{}) }) / MaxBatch; perKey > 5 {
		t.Errorf("%v allocations per key", perKey)
	}
}

func TestAPageKeepsNoReferenceToTheResponse(t *testing.T) {
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	const pages, padding = 16, 1 << 20
	p, before := decodingPolicy(t, ""), heap()
	var kept []page
	for i := range pages {
		got, err := decodePage(fmt.Appendf(nil, `{"cursor": "c", "keys": {"%x": {"tier": "pro"}, "%x": {"tier": "gold"},
			"%x": {"status": "revoked", "organization": {"id": "o", "limits": "=%d/1m"}}}}%s`,
			Hash{1}, Hash{2}, Hash{3}, i+1, strings.Repeat(" ", padding)), p)
		if err != nil {
			t.Fatal(err)
		}
		kept = append(kept, got)
	}
	if grown := heap() - before; grown > pages*padding/2 {
		t.Errorf("%d pages keep %d bytes", len(kept), grown)
	}
	runtime.KeepAlive(kept)
	runtime.KeepAlive(p)
}

// BenchmarkDecode decodes a usual response, and the largest ones of several unusual shapes.
func BenchmarkDecode(b *testing.B) {
	p := decodingPolicy(b, "")
	fill := func(text string) string { return strings.Repeat(text, (maxResponse-1<<17)/len(text)) }
	entry := func(text string) []byte { return fmt.Appendf(nil, `{"keys":{"%x":%s}}`, Hash{}, text) }
	for name, body := range map[string][]byte{
		"1000 keys": fullResponse(),
		"nested":    entry(`{"organization":` + strings.Repeat(`{"a":`, 9000) + `[` + fill(" ") + `]` + strings.Repeat("}", 9001)),
		"fields":    entry(`{"organization":{` + fill(`"\n":0,`) + `"id":0}}`),
		"escapes":   entry(`{"name":"` + fill(`\\`) + `"}`),
		"words":     entry(`{"name":"` + fill(`a `) + `"}`),
		"digits":    entry(`{"renews_on":` + fill(`1`) + `}`),
		"invalid":   entry(fill(fmt.Sprintf(`1,"%x":`, Hash{})) + "1"),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(body)))
			for b.Loop() {
				if err := decodeKeys(body, p, map[Hash]outcome{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
