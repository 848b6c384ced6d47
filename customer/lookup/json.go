package lookup

import (
	"encoding/json"
	"iter"
	"strings"
	"unicode/utf8"
)

// A value is the text of one valid JSON value, without surrounding white space. The zero value stands
// for a missing field. encoding/json checks the syntax once, so the methods only have to find where
// values end. That is several times faster than json.Unmarshal, and allocates nothing.
//
// The methods return substrings. Clone what outlives the response, or all of it stays in memory.
type value string

// parseJSON returns the value in text, or the zero value if text is not valid JSON.
func parseJSON(text []byte) value {
	if !json.Valid(text) {
		return ""
	}
	return value(strings.TrimSpace(string(text)))
}

func (v value) isObject() bool { return v != "" && v[0] == '{' }
func (v value) isString() bool { return v != "" && v[0] == '"' }
func (v value) isNumber() bool { return v != "" && (v[0] == '-' || '0' <= v[0] && v[0] <= '9') }
func (v value) isNull() bool   { return v == "" || v == "null" }

// isEmptyCollection reports whether v is {} or [].
func (v value) isEmptyCollection() bool {
	return v != "" && (v[0] == '{' || v[0] == '[') && v.skipSeparators(1) == len(v)-1
}

// text returns the content of a string, or a number as it is written. For other values it returns "".
func (v value) text() string {
	switch {
	case v.isNumber():
		return string(v)
	case !v.isString():
		return ""
	}
	if content := string(v[1 : len(v)-1]); isVerbatim(content) {
		return content
	}
	var unescaped string
	_ = json.Unmarshal([]byte(v), &unescaped) // v is a valid string
	return unescaped
}

// isVerbatim reports whether the content of a string has neither escapes nor invalid UTF-8.
func isVerbatim(content string) bool {
	for _, c := range []byte(content) {
		if c == '\\' || c >= utf8.RuneSelf {
			return !strings.Contains(content, `\`) && utf8.ValidString(content)
		}
	}
	return true
}

// members yields the names and values of an object in their order, and nothing for other values.
func (v value) members() iter.Seq2[string, value] {
	return func(yield func(string, value) bool) {
		if !v.isObject() {
			return
		}
		for i := v.skipSeparators(1); v[i] != '}'; {
			nameEnd := v.endOfString(i)
			start := v.skipSeparators(nameEnd)
			end := v.endOfValue(start)
			if !yield(v[i:nameEnd].text(), v[start:end]) {
				return
			}
			i = v.skipSeparators(end)
		}
	}
}

// skipSeparators returns the index of the first byte from i on that is not a comma, a colon or white space.
func (v value) skipSeparators(i int) int {
	for isSeparator(v[i]) {
		i++
	}
	return i
}

func isSeparator(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

// endOfValue returns the index after the member's value that starts at i.
func (v value) endOfValue(i int) int {
	switch v[i] {
	case '"':
		return v.endOfString(i)
	case '{', '[':
		return v.endOfCollection(i)
	}
	for !isSeparator(v[i]) && v[i] != '}' {
		i++
	}
	return i
}

func (v value) endOfString(i int) int {
	for i++; v[i] != '"'; i++ {
		if v[i] == '\\' {
			i++
		}
	}
	return i + 1
}

func (v value) endOfCollection(i int) int {
	for depth := 0; ; i++ {
		switch v[i] {
		case '"':
			i = v.endOfString(i) - 1
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
}
