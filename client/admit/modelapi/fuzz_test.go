package modelapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"
)

func addSeeds(f *testing.F) {
	f.Helper()
	cases := loadCases(f)
	for _, c := range cases.Requests {
		if len(c.Body) < 1000 {
			f.Add([]byte(c.Body))
		}
	}
	for _, c := range cases.Responses {
		for _, data := range append(c.Events, c.JSON) {
			if len(data) < 1000 {
				f.Add([]byte(data))
			}
		}
	}
	f.Add([]byte(`["` + strings.Repeat(`long, with \"escapes\" \u00e4 `, 40) + strings.Repeat("x", 1200) + `",1]`))
	f.Add([]byte(`{"\n":"\u00e4\u20ac\ud83d\ude00\"\\\/","a":[[{}],-1e3,null]}`))
}

func describe(t *token) string {
	head := string(t.text)
	if i := strings.IndexFunc(head, func(r rune) bool { return r >= utf8.RuneSelf }); i >= 0 {
		head = head[:i] // the scanner keeps only the size of a surrogate pair
	}
	return fmt.Sprintf("%c %q of %d bytes, at depth %d in %d members", t.kind, head, t.size, t.depth, len(t.path))
}

// A reference lists the tokens of a JSON text with encoding/json.
type reference struct {
	*json.Decoder
	tokens  []string
	unusual bool // the text is nested too deeply, or has a name twice
}

func (r *reference) add(kind byte, value string, depth, members int) {
	t := token{kind: kind, text: []byte(value[:min(len(value), maxText)]), size: int64(len(value)), depth: depth, path: make([]string, members)}
	r.tokens = append(r.tokens, describe(&t))
}

func (r *reference) readValue(depth, members int) {
	next, _ := r.Token()
	r.unusual = r.unusual || depth >= maxDepth
	switch next {
	case json.Delim('['):
		r.add(arrayStart, "", depth, members)
		for r.More() {
			r.readValue(depth+1, members)
		}
		r.Token()
	case json.Delim('{'):
		r.add(objectStart, "", depth, members)
		for seen := map[json.Token]bool{}; r.More(); r.readValue(depth+1, members+1) {
			name, _ := r.Token()
			r.unusual = r.unusual || seen[name]
			seen[name] = true
			r.add(memberName, fmt.Sprint(name), depth+1, members+1)
		}
		r.Token()
		r.add(objectEnd, "", depth, members)
	case nil:
		r.add(literal, "null", depth, members)
	default:
		if s, ok := next.(string); ok {
			r.add(text, s, depth, members)
		} else {
			r.add(literal, fmt.Sprint(next), depth, members)
		}
	}
}

// decode returns the tokens of data, and data as encoding/json writes it: with sorted members and
// other escapes. It returns false if the scanner need not agree with encoding/json about data.
func decode(data []byte) (tokens []string, rewritten []byte, ok bool) {
	if !json.Valid(data) {
		return nil, nil, false
	}
	decoder := func() *json.Decoder {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		return d
	}
	var value any
	decoder().Decode(&value)
	rewritten, _ = json.Marshal(value)
	r := reference{Decoder: decoder()}
	r.readValue(0, 0)
	return r.tokens, rewritten, !r.unusual && !bytes.ContainsRune(rewritten, utf8.RuneError)
}

func FuzzScannerAgreesWithEncodingJSON(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		var got []string
		s := scanner{visit: func(t *token) { got = append(got, describe(t)) }}
		s.write(data)
		s.endValue()
		if want, _, ok := decode(data); ok && !slices.Equal(got, want) {
			t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

// A server reads the same request whatever its spelling and the order of its members.
func FuzzCountsDoNotDependOnSpelling(f *testing.F) {
	addSeeds(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		count := func(data []byte) string {
			r := ParseRequest("/v1/completions", data)
			r.Model = ""
			res, a := readAnswer(bytes.NewReader(data), r, false, false)
			io.Copy(io.Discard, res.Body)
			tokens, source := a.Used()
			if need := r.Need(0); max(tokens, need.Total()) > MaxTokens || need.Total() < need.Prompt {
				t.Errorf("%+v uses %d", need, tokens)
			}
			return fmt.Sprintf("%+v uses %d by %s", r, tokens, source)
		}
		got := count(data)
		if _, rewritten, ok := decode(data); ok && got != count(rewritten) {
			t.Errorf("%s, but rewritten %s", got, count(rewritten))
		}
	})
}

// How a stream is split changes nothing, and one without usage passes unchanged.
func FuzzStreams(f *testing.F) {
	for _, c := range loadCases(f).Responses {
		if body := c.body(); len(body) < 2000 {
			f.Add(body)
		}
	}
	f.Fuzz(func(t *testing.T, stream string) {
		read := func(body io.Reader, removeUsage bool) (string, uint32) {
			res, a := readAnswer(body, Request{Prompt: 100}, true, removeUsage)
			if a.filter != nil {
				res.Body = io.NopCloser(withoutWaiting{a})
			}
			passed, _ := io.ReadAll(res.Body)
			tokens, _ := a.Used()
			return string(passed), tokens
		}
		plain, tokens := read(strings.NewReader(stream), false)
		filtered, filteredTokens := read(strings.NewReader(stream), true)
		split, splitTokens := read(iotest.OneByteReader(strings.NewReader(stream)), true)
		mayHaveUsage := strings.Contains(stream, "usage") || strings.Contains(stream, `\u`)
		if plain != stream || split != filtered || !mayHaveUsage && filtered != stream || tokens != filteredTokens || tokens != splitTokens {
			t.Errorf("%q with %d tokens, filtered %q with %d, split %q with %d", plain, tokens, filtered, filteredTokens, split, splitTokens)
		}
	})
}

// withoutWaiting reads a filtered Answer as if its server were never late, whatever the clock says.
type withoutWaiting struct{ *Answer }

func (a withoutWaiting) Read(b []byte) (int, error) {
	if a.err == nil {
		a.fill(b)
		return 0, nil
	}
	return a.filter.ready.Read(b)
}
